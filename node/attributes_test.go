package node_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// Applications store identity provider tokens on the server because they are too long for cookies.
func TestAttributes_RaisedLimitsAllowLongTokens(t *testing.T) {
	t.Parallel()
	limits := contract.AttributeLimits{Bytes: contract.MaxAttributeBytes, TotalBytes: contract.MaxAttributesBytes}
	c := startCluster(t, 1, func(i int, config *node.Config) {
		withSealing(sealingWith(firstPassphrase))(i, config)
		config.Attributes = limits
	})
	text := func(n int) json.RawMessage { return json.RawMessage(`"` + strings.Repeat("x", n-2) + `"`) }
	app, n := c.service(0), c.nodes[0]

	open := session.Attributes{"a": text(limits.Bytes), "b": text(limits.Bytes - 2)} // and their names
	issued, err := n.Login(t.Context(), app, session.Login{User: "ada", Trusted: true, Attributes: open})
	if err != nil {
		t.Fatal(err)
	}
	seen, err := n.Peek(t.Context(), with(issued.Key))
	if err != nil {
		t.Fatal(err)
	}
	wantValues(t, "in the clear", seen.Attributes, open)
	_, err = n.PatchAttributes(
		t.Context(),
		presenting(app, with(issued.Key)),
		session.AttributePatch(values("c", "1")),
		nil,
	)
	if session.CodeOf(err) != session.CodeTooLarge || !strings.Contains(err.Error(), "131072") {
		t.Errorf("one more: %v, want the limit of 131072 bytes", err)
	}

	sealed := session.Attributes{"a": text(limits.MaxSealedBytes()), "b": text(limits.MaxSealedBytes() - 2)}
	issued, err = n.Login(t.Context(), app, session.Login{User: "bob", Trusted: true, Sealed: sealed})
	if err != nil {
		t.Fatal(err)
	}
	c.restartWith(0, sealingWith(secondPassphrase, firstPassphrase))
	c.awaitReady(0)
	if resealed, err := c.nodes[0].Reseal(t.Context(), operator, ""); err != nil || resealed.Count != 2 ||
		resealed.Left != 0 {
		t.Errorf("resealed %+v, %v; want both values", resealed, err)
	}
	c.wantSealed(0, with(issued.Key), sealed)
}
