"""Checks that the programs need only the libraries and the processor that the installation guide names."""

import os
import platform
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from support.sandbox import BINARY, ROOT, ROOT_KEY, Failure, run, s3, start_server
from support.tools import require

REQUIREMENTS = ROOT / "deploy/requirements.sh"
IS_PORTABLE = bool(os.environ.get("HOLDFAST_PORTABLE"))

pytestmark = pytest.mark.needs("qemu")
x86_only = pytest.mark.skipif(platform.machine() != "x86_64", reason="only x86-64 builds depend on the build machine's processor")

MAIN = "int main(void) { return 0; }\n"
# Stands in for RocksDB with hardware CRC32C: it has the function, and a static initializer with an SSE4.2 instruction.
HARDWARE_CRC = """
unsigned crc(void) __asm__("_ZN7rocksdb6crc32c11crc32c_3wayEjPKcm");
unsigned crc(void) { return 0; }
__attribute__((constructor)) static void initialize(void) { __asm__ volatile("crc32 %%eax, %%eax" ::: "eax"); }
"""
AVX2 = 'int main(void) { __asm__ volatile("vpaddd %ymm0, %ymm0, %ymm0"); return 0; }\n'


def compile_c(output: Path, source: str, *options: str | Path) -> Path:
    run("cc", "-o", output, "-x", "c", "-", "-x", "none", *options, stdin=source)
    return output


def program_that_needs(work: Path, version: str) -> Path:
    """Links a made-up library, so that the test does not depend on the versions of this machine's libraries."""
    (work / "versions").write_text(f"{version} {{ recent_function; }};")
    library = compile_c(work / "library.so", "void recent_function(void) {}", "-shared", f"-Wl,--version-script={work}/versions")
    return compile_c(work / "program", "void recent_function(void); int main(void) { recent_function(); }", library)


def check_processor(name: str, program: Path, portable: bool) -> None:
    run("env", f"HOLDFAST_PORTABLE={'1' if portable else ''}", REQUIREMENTS, "processor", name, program)


def emulate(model: str, *command: str | Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["prlimit", "--core=0", "qemu-x86_64", "-cpu", model, *command], capture_output=True, text=True, timeout=120)


def expect_refusal(result: subprocess.CompletedProcess[str]) -> None:
    assert result.returncode == 1, result.stderr
    assert "PCLMULQDQ" in result.stderr and "HOLDFAST_PORTABLE=1" in result.stderr


def test_guide_promises_the_versions_that_packaging_checks() -> None:
    limits = dict(re.findall(r"^(glibc|gcc)=(\S+)$", REQUIREMENTS.read_text(), re.MULTILINE))
    guide = " ".join((ROOT / "docs/operations/install.md").read_text().split())
    assert f"glibc {limits['glibc']}" in guide and f"GCC {limits['gcc']}" in guide


@pytest.mark.parametrize("name", ["holdfast", "hf"])
def test_program_runs_on_the_promised_processor(name: str) -> None:
    check_processor(name, BINARY.with_name(name), IS_PORTABLE)


@pytest.mark.long
@pytest.mark.parametrize("name", ["holdfast", "hf"])
def test_program_needs_only_the_promised_libraries(name: str) -> None:
    """A build on a newer system than Debian 12 fails this, so it is not among the quick tests."""
    run(REQUIREMENTS, "libraries", name, BINARY.with_name(name))


@pytest.mark.needs("cc")
@pytest.mark.parametrize(("name", "version"), [("hf", "GLIBC_2.9"), ("hf", "GLIBC_2.34"), ("holdfast", "GLIBCXX_3.4.29")])
def test_packaging_accepts_promised_symbol_versions(work: Path, name: str, version: str) -> None:
    run(REQUIREMENTS, "libraries", name, program_that_needs(work, version))


@pytest.mark.needs("cc")
@pytest.mark.parametrize(
    ("name", "version"),
    [("hf", "GLIBC_2.35"), ("hf", "GLIBC_PRIVATE"), ("hf", "GLIBCXX_3.4"), ("holdfast", "GLIBCXX_3.4.30"), ("holdfast", "CXXABI_1.3.14")],
)
def test_packaging_names_a_symbol_that_is_too_new(work: Path, name: str, version: str) -> None:
    program = program_that_needs(work, version)
    with pytest.raises(Failure, match=f"{version}: recent_function"):
        run(REQUIREMENTS, "libraries", name, program)


@x86_only
@pytest.mark.needs("cc")
@pytest.mark.parametrize(
    ("name", "source", "portable", "error"),
    [
        pytest.param("holdfast", HARDWARE_CRC + MAIN, False, None, id="baseline"),
        pytest.param("holdfast", MAIN, True, None, id="portable"),
        pytest.param("holdfast", MAIN, False, "without hardware CRC32C", id="portable-by-accident"),
        pytest.param("holdfast", HARDWARE_CRC + MAIN, True, "built without it", id="not-portable"),
        pytest.param("holdfast", HARDWARE_CRC + AVX2, False, "fails on QEMU's Westmere", id="server-with-avx2"),
        pytest.param("hf", AVX2, False, "fails on QEMU's qemu64", id="hf-with-avx2"),
    ],
)
def test_packaging_checks_the_processor(work: Path, name: str, source: str, portable: bool, error: str | None) -> None:
    program = compile_c(work / name, source)
    if error is None:
        check_processor(name, program, portable)
    else:
        with pytest.raises(Failure, match=error):
            check_processor(name, program, portable)


@x86_only
@pytest.mark.needs("cc", "dist")
def test_dist_writes_nothing_for_a_program_that_needs_too_much(work: Path) -> None:
    compile_c(work / "holdfast", HARDWARE_CRC + MAIN)
    shutil.copy(program_that_needs(work, "GLIBC_2.35"), work / "hf")
    with pytest.raises(Failure, match="hf must run with glibc"):
        run("env", "HOLDFAST_PORTABLE=", f"HOLDFAST_BIN_DIR={work}", f"HOLDFAST_DIST_DIR={work}/dist", ROOT / "deploy/dist.sh", "tar")
    assert not (work / "dist").exists()


@x86_only
@pytest.mark.parametrize("model", ["qemu64", "Nehalem"])
def test_server_on_an_old_processor_explains_the_fix_unless_it_is_portable(work: Path, model: str) -> None:
    if IS_PORTABLE:
        start_server(work, "data", 9000, emulator=["qemu-x86_64", "-cpu", model])
    else:
        expect_refusal(emulate(model, BINARY, "dev", "--data", work / "data"))
        assert not (work / "data").exists()


@x86_only
@pytest.mark.needs("cc", "rustc")
@pytest.mark.parametrize("hardware_crc", [True, False], ids=["baseline", "portable"])
def test_start_check_follows_the_linked_library_and_precedes_its_initializers(work: Path, hardware_crc: bool) -> None:
    """Links the check with a stand-in for RocksDB, because a second build of the server would take many minutes."""
    library = compile_c(work / "rocksdb.o", HARDWARE_CRC if hardware_crc else "", "-c")
    source = f'#[path = "{ROOT}/kv/src/processor.rs"] mod processor; fn main() {{ print!("started") }}'
    run(require("rustc"), "--edition=2024", f"-Clink-arg={library}", "-o", work / "program", "-", stdin=source)
    assert emulate("Westmere", work / "program").stdout == "started"
    for model in ("qemu64", "Nehalem"):
        result = emulate(model, work / "program")
        if hardware_crc:
            expect_refusal(result)
        else:
            assert result.stdout == "started"


@x86_only
@pytest.mark.long
def test_server_stores_an_object_on_the_promised_processor(work: Path) -> None:
    start_server(work, "data", 9000, emulator=["qemu-x86_64", "-cpu", "qemu64" if IS_PORTABLE else "Westmere"])
    body = os.urandom(300_000).hex()
    s3(ROOT_KEY, "http://127.0.0.1:9000/first", put="")
    s3(ROOT_KEY, "http://127.0.0.1:9000/first/object", put=body)
    assert s3(ROOT_KEY, "http://127.0.0.1:9000/first/object") == body
