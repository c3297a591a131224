"""Compares the hosted workflows with the Makefile."""

import yaml

from support.sandbox import ROOT, run


def test_the_nightly_workflow_runs_every_part() -> None:
    workflow = yaml.safe_load((ROOT / ".github/workflows/nightly.yml").read_text())
    parts = run("make", "--silent", "--directory", ROOT, "--eval", "print-parts: ; @echo $(PARTS)", "print-parts")
    assert workflow["jobs"]["test-all"]["strategy"]["matrix"]["part"] == parts.split()
