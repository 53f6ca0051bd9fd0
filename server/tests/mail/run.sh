#!/usr/bin/env bash
# Sends mail to Mailpit and to aiosmtpd. The argument is the server binary. Needs Python with venv, openssl, and `mailpit`
# on PATH.
set -euo pipefail
VIVARIUM_BINARY=$(realpath -e "${1:?usage: $0 BINARY}")
command -v mailpit > /dev/null || { echo "Mailpit is missing: install it" >&2; exit 1; }
export VIVARIUM_BINARY
cd "$(dirname "$0")/../../.."

venv=target/tools/mail-python
[ -d $venv ] || python3 -m venv $venv
$venv/bin/pip install --quiet --disable-pip-version-check --no-compile --requirement server/tests/mail/requirements.txt
PYTHONPATH=tools $venv/bin/python -B -m unittest discover --start-directory server/tests/mail
