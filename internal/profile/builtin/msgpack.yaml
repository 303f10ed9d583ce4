name: msgpack
title: Any MessagePack value
encodings: [msgpack]
detect: fallback
