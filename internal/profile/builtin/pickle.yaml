name: pickle
title: Any pickle value
encodings: [pickle]
detect: fallback
