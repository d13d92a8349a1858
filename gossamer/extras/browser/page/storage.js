// The saved fleets of this site in IndexedDB. A record is {name, input, lessons, bytes}, under its fleet's storage key.

const DATABASE = "gossamer";
const STORE = "fleets";

function openDatabase() {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open(DATABASE, 1);
    request.onupgradeneeded = () => request.result.createObjectStore(STORE);
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

/** Run `work` on the store as one transaction, and return the result of the request that it returns. */
async function transact(mode, work) {
  // A connection per transaction keeps working after the visitor has cleared the site's data.
  const database = await openDatabase();
  try {
    return await new Promise((resolve, reject) => {
      const transaction = database.transaction(STORE, mode);
      const request = work(transaction.objectStore(STORE));
      transaction.oncomplete = () => resolve(request?.result);
      transaction.onabort = () => reject(transaction.error);
    });
  } finally {
    database.close();
  }
}

export const readKeys = () => transact("readonly", (store) => store.getAllKeys());

export const read = (key) => transact("readonly", (store) => store.get(key));

export const write = (key, record) => transact("readwrite", (store) => store.put(record, key));

export const remove = (keys) => transact("readwrite", (store) => keys.forEach((key) => store.delete(key)));

/** Give a record another key. Either both steps happen or neither does. */
export const move = (key, newKey, record) => transact("readwrite", (store) => {
  store.put(record, newKey);
  store.delete(key);
});
