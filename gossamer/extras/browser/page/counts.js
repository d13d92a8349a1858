// Count the lessons that boards hold. A lesson from a camera consists of several examples.

export const lessonsOfClass = (fleet, board, label) => Math.ceil((board.samples[label] ?? 0) / fleet.samplesPerLesson);

export const lessonsOf = (fleet, board) => fleet.classes.reduce((sum, _, label) => sum + lessonsOfClass(fleet, board, label), 0);

/** Return how many lessons a board lacks that another board has. */
export function lessonsMissing(fleet, board) {
  return fleet.classes.reduce((sum, _, label) => {
    const most = Math.max(...fleet.boards.map((other) => lessonsOfClass(fleet, other, label)));
    return sum + most - lessonsOfClass(fleet, board, label);
  }, 0);
}

/** Tell whether a class is typed, or has a lesson in the fleet file or on any board. */
export function isKnown(fleet, label) {
  const { name, say } = fleet.classes[label];
  return say.length > 0 || fleet.givenClasses.has(name) || fleet.boards.some((board) => board.samples[label] > 0);
}
