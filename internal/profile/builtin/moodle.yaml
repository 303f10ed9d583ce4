name: moodle
title: Moodle 4.5 or later
untested: true
ambiguous_keys: ["*session_{id:26}", "*session_{id:32}"]
type: hash
nested: {userid: [php, igbinary, json]}
markers: [sid, timemodified]
user: [userid]
own_connection: true
