"""Hooks and fixtures that all deployment tests share. Run the tests with deploy/tests/run."""

import os
from collections.abc import Generator, Iterator
from pathlib import Path

import pytest

from support.sandbox import BINARY, log_tails, workspace
from support.startup import enter_sandbox
from support.tools import OUTCOMES_VARIABLE, require


def needs(item: pytest.Item) -> set[str]:
    return {name for marker in item.iter_markers("needs") for name in marker.args}


@pytest.hookimpl(tryfirst=True)
def pytest_runtestloop(session: pytest.Session) -> None:
    config = session.config
    if OUTCOMES_VARIABLE in os.environ or config.option.collectonly or session.testsfailed or not session.items:
        return
    for program in (BINARY, BINARY.with_name("hf")):
        if not program.is_file():
            pytest.exit(f"{program} does not exist. Build it with make, or set HOLDFAST_BIN_DIR", pytest.ExitCode.USAGE_ERROR)
    capture = config.pluginmanager.getplugin("capturemanager")
    assert capture
    capture.stop_global_capturing()
    enter_sandbox([needs(item) for item in session.items], config.invocation_params.args)
    capture.start_global_capturing()
    capture.suspend_global_capture()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    require("sandbox")
    # Without root, a test's other tools are not prepared.
    for name in sorted(needs(item), key=lambda name: name != "root"):
        require(name)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed:
        report.sections += log_tails()
    return report


@pytest.fixture
def work() -> Iterator[Path]:
    """A directory for one test. The test's processes end with it."""
    with workspace() as directory:
        yield directory


@pytest.fixture(scope="module")
def module_work() -> Iterator[Path]:
    """A directory for the fixtures that a file's tests share. Their processes end with the last test."""
    with workspace() as directory:
        yield directory
