package config

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// ByteSize is a number of bytes. It implements pflag.Value.
type ByteSize int64

// Set parses "0", or an integer with the unit KiB, MiB or GiB. It rejects "MB" and the like, which Redis and
// Kubernetes interpret differently.
func (s *ByteSize) Set(text string) error {
	if text = strings.TrimSpace(text); text == "0" {
		*s = 0
		return nil
	}
	for unit, bytes := range map[string]ByteSize{"KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30} {
		number, hasUnit := strings.CutSuffix(text, unit)
		if n, err := strconv.ParseUint(strings.TrimSpace(number), 10, 30); hasUnit && err == nil {
			*s = ByteSize(n) * bytes
			return nil
		}
	}
	return errors.New("a size in KiB, MiB or GiB is needed here, such as 512MiB")
}

// String returns a form that Set accepts.
func (s *ByteSize) String() string {
	switch {
	case *s == 0:
		return "0"
	case *s%(1<<30) == 0:
		return fmt.Sprintf("%dGiB", *s>>30)
	case *s%(1<<20) == 0:
		return fmt.Sprintf("%dMiB", *s>>20)
	}
	return fmt.Sprintf("%dKiB", *s>>10)
}

// Type names the value in help texts.
func (*ByteSize) Type() string { return "size" }
