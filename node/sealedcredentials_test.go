package node_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Node-local attributes are never sealed, so credentials there would be visible to any caller who may list sessions.
func TestCredentials_RejectedInLocalAttributes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, withSealing(sealingWith(firstPassphrase)))
	n, ctx := c.nodes[0], t.Context()
	local := session.AttributesLocal
	for _, name := range []string{contract.PresetTokenizer, "desk"} {
		c.policy(0, name, session.PolicyChange{Attributes: &local})
	}
	if _, err := n.CreateUser(ctx, c.admin(0), session.NewUser{Name: "ada", Password: "a long password",
		Policies: []string{contract.PresetTokenizer, "desk"}}); err != nil {
		t.Fatal(err)
	}
	login := func(by contract.Call, policy string, a session.Attributes) (session.IssuedSession, error) {
		return n.Login(ctx, by, session.Login{User: "ada", Password: "a long password", Policy: policy, Attributes: a})
	}
	app, secret := c.service(0), values("credentials", `"scott/tiger"`)
	if _, err := login(app, "", secret); session.CodeOf(err) != session.CodeInvalid {
		t.Errorf("a login with credentials: %v", err)
	}
	desk, err := login(app, "desk", secret)
	if err != nil {
		t.Fatal(err)
	}
	wantValues(t, "under another policy", desk.Attributes, secret)
	issued, err := login(presenting(app, with(desk.Key)), "", values("role", `"dba"`))
	if err != nil {
		t.Fatal(err)
	}
	wantValues(t, "in the place of that one", issued.Attributes, values("role", `"dba"`))
	if _, err := n.PatchAttributes(ctx, presenting(app, with(issued.Key)), session.AttributePatch(secret),
		nil); session.CodeOf(
		err,
	) != session.CodeInvalid {
		t.Errorf("a patch with credentials: %v", err)
	}
	patched, err := n.PatchAttributes(
		ctx,
		presenting(app, with(issued.Key)),
		session.AttributePatch(values("credentials", "null", "role", "null")),
		nil,
	)
	if err != nil || len(patched.Attributes) != 0 {
		t.Errorf("a patch that deletes: %s, %v", patched.Attributes, err)
	}
}
