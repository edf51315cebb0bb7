"""The fixture `ottla`. pytest finds it when the package is installed."""

import pytest

from . import Broker


def pytest_configure(config):
    config.addinivalue_line("markers", "ottla(settings): a dictionary of broker keys for the fixture ottla")


@pytest.fixture
def ottla(request):
    """A broker of this test's own."""
    marker = request.node.get_closest_marker("ottla")
    with Broker(*marker.args, **marker.kwargs) if marker else Broker() as broker:
        yield broker
