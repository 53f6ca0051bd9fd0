"""Issues JWTs with the standard library alone.

The Ed25519 key and every nonce are 1, so a signature is one hash. The key protects nothing, and lives for one run.
"""

import hashlib
import json
import time
from base64 import urlsafe_b64encode
from pathlib import Path

# The encoded base point of the curve, and the order of its group (RFC 8032).
BASE = bytes.fromhex("58" + "66" * 31)
ORDER = 2**252 + 27742317777372353535851937790883648493
LIFETIME_SECONDS = 7200


def configure(folder: Path) -> str:
    """Writes the key set into a folder, and returns the setting that makes a node trust it."""
    keys = folder / "jwks.json"
    keys.write_text(json.dumps({"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "k", "x": _encode(BASE)}]}))
    return f'auth.issuer = {{ issuer = "bench", audience = "bench", keys = "{keys}" }}'


def token(subject: str) -> str:
    now = int(time.time())
    claims = {"iss": "bench", "aud": "bench", "iat": now, "exp": now + LIFETIME_SECONDS, "sub": subject}
    signed = ".".join(_encode(json.dumps(part).encode()) for part in [{"alg": "EdDSA", "kid": "k"}, claims])
    scalar = (1 + int.from_bytes(hashlib.sha512(BASE + BASE + signed.encode()).digest(), "little")) % ORDER
    return f"{signed}.{_encode(BASE + scalar.to_bytes(32, 'little'))}"


def _encode(data: bytes) -> str:
    return urlsafe_b64encode(data).rstrip(b"=").decode()
