"""The Python module of this source tree, whether or not another one is installed."""
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "client/python"))
import hearsay

__all__ = ["hearsay"]
