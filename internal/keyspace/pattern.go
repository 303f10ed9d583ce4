package keyspace

// MaxPatternBytes bounds the glob patterns of clients.
const MaxPatternBytes = 1024

// ErrPatternTooLarge rejects a pattern of more than MaxPatternBytes.
const ErrPatternTooLarge Error = CodeTooLarge + " a pattern cannot exceed 1,024 bytes"

func checkPattern(pattern string) error {
	if len(pattern) > MaxPatternBytes {
		return ErrPatternTooLarge
	}
	return nil
}

// Match reports whether s matches a Redis glob pattern: * matches any bytes, ? one byte, [a-c] and [^a-c] one byte of a
// class, and \ escapes the next byte. It takes O(len(pattern) * len(s)) time at worst, so use [MatchMetered] if a
// client chooses both.
func Match(pattern, s string) bool {
	matches, _ := MatchMetered(Unmetered{}, pattern, s)
	return matches
}

// MatchMetered is [Match] that charges its steps, and stops at the meter's error.
func MatchMetered(m Meter, pattern, s string) (bool, error) {
	const stepsPerCharge = 4096
	p, i, steps := 0, 0, 0
	star, resume := -1, 0 // the most recent *, and the index in s at which its match ends
	for i < len(s) {
		if steps >= stepsPerCharge {
			if err := m.Charge(Work(steps) * matchStepCost); err != nil {
				return false, err
			}
			steps = 0
		}
		if p < len(pattern) && pattern[p] == '*' {
			star, resume = p, i
			p++
			steps++
			if p == len(pattern) {
				i = len(s)
			}
			continue
		}
		next, ok := matchByte(pattern, p, s[i])
		steps += max(next-p, 1)
		if ok {
			p = next
			i++
		} else if star >= 0 {
			resume++
			p, i = star+1, resume
		} else {
			break
		}
	}
	for p < len(pattern) && pattern[p] == '*' {
		p++
		steps++
	}
	// In Redis, no pattern but "" and "*" matches the empty string.
	matches := i == len(s) && p == len(pattern) && (s != "" || len(pattern) <= 1)
	return matches, m.Charge(visitCost + Work(steps)*matchStepCost)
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
