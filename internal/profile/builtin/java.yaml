name: java
title: Any serialized Java value
encodings: [java]
detect: fallback
