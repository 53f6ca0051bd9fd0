"""Has LibreOffice Calc write a CSV file and a clipboard table. Needs the system's Python, which has the module uno.

Reads a job as JSON: `open` is a CSV file to begin with, `cells` maps addresses to what a user types there, and `save` is the
CSV file to write. Prints the text that Ctrl-A and Ctrl-C put on the clipboard.
"""

import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import uno
from com.sun.star.beans import PropertyValue
from com.sun.star.connection import NoConnectException

# Commas, double quotes and UTF-8, which the dialogs propose.
CSV = (PropertyValue(Name="FilterName", Value="Text - txt - csv (StarCalc)"), PropertyValue(Name="FilterOptions", Value="44,34,76"))
# The build without a user interface crashes if it shows a window.
HIDDEN = PropertyValue(Name="Hidden", Value=True)
START_SECONDS_MAX = 120


def connect(address: str):
    local = uno.getComponentContext()
    resolver = local.ServiceManager.createInstanceWithContext("com.sun.star.bridge.UnoUrlResolver", local)
    deadline = time.monotonic() + START_SECONDS_MAX
    while True:
        try:
            context = resolver.resolve(f"uno:{address}StarOffice.ComponentContext")
            return context.ServiceManager.createInstanceWithContext("com.sun.star.frame.Desktop", context)
        except NoConnectException:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.2)


def clipboard_text(document) -> str:
    cursor = document.Sheets[0].createCursor()
    cursor.gotoStartOfUsedArea(False)
    cursor.gotoEndOfUsedArea(True)
    document.CurrentController.select(cursor)

    copied = document.CurrentController.getTransferable()
    flavor = next(one for one in copied.getTransferDataFlavors() if one.MimeType == "text/plain;charset=utf-16")
    return copied.getTransferData(flavor)


def work(desktop, job: dict) -> str:
    if "open" in job:
        document = desktop.loadComponentFromURL(Path(job["open"]).as_uri(), "_blank", 0, (*CSV, HIDDEN))
    else:
        document = desktop.loadComponentFromURL("private:factory/scalc", "_blank", 0, (HIDDEN,))

    for address, typed in job["cells"].items():
        document.Sheets[0].getCellRangeByName(address).FormulaLocal = typed

    if "save" in job:
        document.storeToURL(Path(job["save"]).as_uri(), CSV)
    return clipboard_text(document)


def main() -> None:
    address = f"pipe,name=vivarium-calc-{os.getpid()};urp;"
    with tempfile.TemporaryDirectory() as profile:
        command = ["soffice", "--headless", "--norestore", f"-env:UserInstallation={Path(profile).as_uri()}", f"--accept={address}"]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, env={**os.environ, "LC_ALL": "C.UTF-8"}):
            desktop = connect(address)
            try:
                sys.stdout.buffer.write(work(desktop, json.load(sys.stdin)).encode())
            finally:
                desktop.terminate()


main()
