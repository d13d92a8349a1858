"""Declare `gossamer toolchain`."""

from __future__ import annotations

from typing import Annotated

import typer

from gossamer.cli.options import Commands, Compilers

app = typer.Typer(
    cls=Commands,
    name="toolchain",
    help="Install or locate the ESP32-S3 compiler and the emulator.",
    rich_markup_mode=None,
)


@app.command()
def install(
    force: Annotated[bool, typer.Option("--force", help="Reinstall them if they are already installed.")] = False,
) -> None:
    """Install the compiler and QEMU into the cache.

    They are unpacked from Debian packages, which needs no root access.
    """
    from gossamer.cli.toolchain_commands import install as install_tools

    install_tools(force)


@app.command()
def status() -> None:
    """List the available compilers and emulators."""
    from gossamer.cli.toolchain_commands import print_status

    print_status()


@app.command()
def path(
    prefer: Annotated[
        Compilers | None, typer.Option(help="Use the compiler from this source.", show_default=False)
    ] = None,
) -> None:
    """Print the compiler's path."""
    from gossamer.cli.toolchain_commands import print_path

    print_path(prefer.value if prefer else None)
