name: aiohttp
title: aiohttp-session with aiohttp-security
keys: ["AIOHTTP_SESSION_{id:16+}"]
encodings: [json]
markers: [created, session]
user: [session.AIOHTTP_SECURITY]
detect: markers
