package httpx

import (
	"strings"
	"testing"
)

func TestRedact(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"plain": "plain", "hs_": "hs_[redacted]", "a hs_abc-D_9 b": "a hs_[redacted] b",
		"hs_x,hs_y": "hs_[redacted],hs_[redacted]", "hs_hs_x": "hs_[redacted]", "xhs_x": "xhs_[redacted]",
		"=91389bd1127bce0a2615d390be08f696.":                    "=[redacted].",
		"91389BD1127BCE0A2615D390BE08F696":                      "[redacted]",
		strings.Repeat("0af9", 16) + " and more":                "[redacted] and more",
		"params[0]: NVvdBOKjcvm2nIYt6xzN5rKGv":                  "params[0]: [redacted]",
		"ws:ada%3Ax:7:zfFG136kSzabcdefghijkl, ws:a:1:, ws":      "ws:[redacted], ws:[redacted], ws",
		"ws://node1:8700":                                       "ws://node1:8700",
		"3megksdyo5wthsjek6uegl7ypy":                            "3megksdyo5wthsjek6uegl7ypy", // a node ID
		strings.Repeat("a", 24) + "_" + strings.Repeat("b", 26): strings.Repeat("a", 24) + "_" + strings.Repeat("b", 26),
	} {
		if got := RedactSessionKeys(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
