name: hash
title: Any Redis hash
type: hash
nested: {"*": [json, php, igbinary, pickle, marshal, java, msgpack]}
detect: fallback
