"""Installs both clients into empty environments, with the packages that their tests need.

Usage: python3 clients/tests/install.py WORKDIR
"""

import shutil
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
CLIENTS = HERE.parent
GUNICORN = "gunicorn==27.0.1"
PYJWT = "PyJWT[crypto]==2.15.1"
JSONSCHEMA = "jsonschema-rs==0.60.3"


def install_python(folder):
    subprocess.check_call([sys.executable, "-m", "venv", "--clear", folder])
    pip = [folder / "bin/python", "-m", "pip", "install", "-q", "--disable-pip-version-check"]
    subprocess.check_call([*pip, CLIENTS / "python", GUNICORN, PYJWT, JSONSCHEMA])


def install_js(folder):
    if folder.exists():
        shutil.rmtree(folder)
    folder.mkdir()
    options = ["--install-links", "--ignore-scripts", "--no-audit", "--no-fund"]
    options += ["--no-update-notifier", "--prefix", folder]
    subprocess.check_call(["npm", "install", *options, CLIENTS / "js"])
    # Node looks for imports beside the script.
    shutil.copy(HERE / "peer.mjs", folder)


if __name__ == "__main__":
    install_python(Path(sys.argv[1]) / "venv")
    install_js(Path(sys.argv[1]) / "npm")
