"""Ships the module's types. The rest of the build is configured in pyproject.toml."""

from pathlib import Path

from setuptools import setup
from setuptools.command.build_py import build_py


class BuildWithTypes(build_py):
    """Installs the source as a stub package too, because PEP 561 has no py.typed marker for a single-file module."""

    def run(self) -> None:
        super().run()
        stubs = Path(self.build_lib, "gossip_price-stubs")
        self.mkpath(str(stubs))
        self.copy_file("gossip_price.py", str(stubs / "__init__.pyi"))


setup(cmdclass={"build_py": BuildWithTypes})
