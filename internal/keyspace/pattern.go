package keyspace

// Match reports whether s matches a Redis glob pattern: * matches any bytes, ? one byte, [a-c] and [^a-c] one byte of a
// class, and \ escapes the next byte. It takes O(len(pattern) * len(s)) time at worst; see [MatchCost].
func Match(pattern, s string) bool {
	p, i := 0, 0
	star, resume := -1, 0 // the most recent *, and the index in s at which its match ends
	for i < len(s) {
		if p < len(pattern) && pattern[p] == '*' {
			star, resume = p, i
			p++
		} else if next, ok := matchByte(pattern, p, s[i]); ok {
			p = next
			i++
		} else if star >= 0 {
			resume++
			p, i = star+1, resume
		} else {
			return false
		}
	}
	for p < len(pattern) && pattern[p] == '*' {
		p++
	}
	// In Redis, no pattern but "" and "*" matches the empty string.
	return p == len(pattern) && (s != "" || len(pattern) <= 1)
}

// MatchCost returns the worst-case cost of [Match], for use with [Tx.Charge]. It is at most 1<<30.
func MatchCost(pattern, s string) int {
	const stepsPerByte = 16
	return int(min(int64(len(pattern))*int64(len(s)+1)/stepsPerByte, 1<<30))
}

// matchByte compares b with the token at index p of the pattern, and returns the index of the next token.
func matchByte(pattern string, p int, b byte) (next int, ok bool) {
	if p >= len(pattern) {
		return 0, false
	}
	switch pattern[p] {
	case '?':
		return p + 1, true
	case '[':
		return matchClass(pattern, p+1, b)
	case '\\':
		if p+1 < len(pattern) {
			p++
		}
	}
	return p + 1, pattern[p] == b
}

// matchClass starts after the opening bracket. As in Redis, the end of the pattern also closes the class.
func matchClass(pattern string, p int, b byte) (next int, ok bool) {
	negated := p < len(pattern) && pattern[p] == '^'
	if negated {
		p++
	}
	for ; p < len(pattern) && pattern[p] != ']'; p++ {
		from := pattern[p]
		if from == '\\' && p+1 < len(pattern) {
			p++
			from = pattern[p]
		} else if p+2 < len(pattern) && pattern[p+1] == '-' {
			p += 2
		}
		if min(from, pattern[p]) <= b && b <= max(from, pattern[p]) {
			ok = true
		}
	}
	return min(p+1, len(pattern)), ok != negated
}
