import pytest
from threadpoolctl import threadpool_limits

from tests.arduino.building import build, example
from tests.arduino.fleets import PLANTS, write_library
from tests.arduino.room import Room


@pytest.fixture(scope="module", autouse=True)
def one_thread():
    """On a busy machine, numpy's threads spin while they wait for each other, which slows `gossamer new` down."""
    with threadpool_limits(1):
        yield


@pytest.fixture
def room(tmp_path):
    with Room(tmp_path) as made:
        yield made


@pytest.fixture(scope="session")
def plants(tmp_path_factory):
    return write_library(tmp_path_factory.mktemp("plants"))


@pytest.fixture(scope="session")
def learn(plants):
    return build(plants, example(plants))


@pytest.fixture(scope="session")
def calls(plants):
    return build(plants)


@pytest.fixture(scope="session", params=["network", "examples"])
def either(request, calls, tmp_path_factory):
    """Calls.ino, with each kind of learner."""
    if request.param == "network":
        return calls
    return build(write_library(tmp_path_factory.mktemp("examples"), PLANTS + '[model]\nkind = "examples"\n'))
