"""Prints stored sessions as Python writes them, one a line: a name, paths, and the value in hex; see owner_test.go."""
import base64, collections, datetime, decimal, json, pickle, uuid, zlib


def show(name, path, value):
    print(f"python-{name} {path} {value.hex()}")


shared = ["x", ("a", 1, 2, 3, 4), {5, "six"}, frozenset([7])]
session = {
    "at": datetime.datetime(2026, 12, 18, tzinfo=datetime.timezone.utc), "sum": decimal.Decimal("1.5"), "f": 1.5, "none": None,
    "uuid": uuid.UUID(int=5), "order": collections.OrderedDict(a=1, b=shared), "big": 2**70, "minus": -300, "tiny": -1, "bytes": b"\x00\xff",
    "array": bytearray(b"ab"), "shared": shared, "long": "é" * 300, True: 1, "_auth_user_id": "42", "user": {"name": "ann", "id": 42},
}
session["self"] = session
for protocol in range(2, 6):
    value = pickle.dumps(session, protocol)
    paths = "-,user,self.self.order.a=1,big=1180591620717411303424,minus=-300,tiny=-1,shared.1.4=4"
    show(f"pickle{protocol}", paths, value)
show("flask", "-", pickle.dumps({"_permanent": True, "_user_id": "42", "_fresh": True}))
show("anonymous", "-=", pickle.dumps({"_permanent": True}))
# django.core.signing.dumps(session, compress=True); the signature is not looked at
plain = base64.urlsafe_b64encode(json.dumps({"_auth_user_id": "42"}).encode()).rstrip(b"=")
show("django-signed", "-", plain + b":1xeN7f:qUYBGFannAwMpoFaegoaVwp6vqmGesmraZ3jY4iSRMQ")
packed = base64.urlsafe_b64encode(zlib.compress(json.dumps({"cart": [7] * 99, "_auth_user_id": "42"}).encode())).rstrip(b"=")
show("django-packed", "-", b"." + packed + b":1xeN7f:qUYBGFannAwMpoFaegoaVwp6vqmGesmraZ3jY4iSRMQ")
