name: json
title: Any JSON value
encodings: [json]
detect: fallback
