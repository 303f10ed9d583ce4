package protocol_test

import (
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

func TestParseForm_LimitsFields(t *testing.T) {
	t.Parallel()
	largest := "a=1" + strings.Repeat("&a=1", 127)
	if form, err := protocol.ParseForm(largest); err != nil || len(form["a"]) != 128 {
		t.Errorf("got %d fields and %v, want 128", len(form["a"]), err)
	}
	for _, text := range []string{largest + "&b", "a=1&b=%"} {
		if form, err := protocol.ParseForm(text); session.CodeOf(err) != session.CodeInvalid || len(form) != 0 {
			t.Errorf("%d bytes: got %d fields and %v, want invalid", len(text), len(form), err)
		}
	}
}
