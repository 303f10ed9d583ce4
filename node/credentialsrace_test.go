package node_test

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// A service patches the credentials of a trusted-login session while the user reauthenticates with a password for the
// first time. That invalidates the key at once, so a patch either comes first and is stored in plaintext, or is
// rejected. Every patch with the new key is sealed.
func TestCredentials_PatchRacesWithReauthentication(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withSealing(sealingWith(firstPassphrase)))
	ctx, app := t.Context(), c.service(0)
	preset, _ := contract.Preset(contract.PresetTokenizer)
	c.policy(0, contract.PresetTokenizer, contract.PolicyAsChange(preset))
	_, err := c.nodes[0].CreateUser(
		ctx,
		c.admin(0),
		session.NewUser{Name: "ada", Password: "a long password", Policies: []string{contract.PresetTokenizer}},
	)
	if err != nil {
		t.Fatal(err)
	}
	var before atomic.Int64
	for round := range 10 {
		issued, err := c.nodes[0].Login(ctx, app, session.Login{User: "ada", Trusted: true, Policy: contract.PresetTokenizer})
		if err != nil {
			t.Fatal(err)
		}
		var work sync.WaitGroup
		for i, n := range c.nodes {
			work.Go(func() {
				for k := 0; ; k++ {
					patch := session.AttributePatch(values("credentials", fmt.Sprintf(`"%d %d %d"`, round, i, k)))
					patched, err := n.PatchAttributes(ctx, presenting(app, with(issued.Key)), patch, nil)
					if err != nil {
						if session.CodeOf(err) != session.CodeUnauthenticated {
							t.Errorf("patch: %v", err)
						}
						return // the key is no longer valid
					}
					before.Add(1)
					if slices.Contains(patched.Methods, session.MethodPassword) {
						t.Errorf("a patch under the earlier key, after the proof: %s in the clear", patched.Attributes)
						return
					}
				}
			})
		}
		work.Go(func() {
			proved, err := c.nodes[round%3].Reauthenticate(ctx, with(issued.Key),
				session.ReauthCredentials{Password: "a long password"})
			if err != nil {
				t.Errorf("prove: %v", err)
				return
			}
			// A request with the old key may have revoked the session by now.
			patched, err := c.nodes[(round+1)%3].PatchAttributes(
				ctx,
				presenting(app, with(proved.Key)),
				session.AttributePatch(values("credentials", `"last"`)),
				nil,
			)
			if _, clear := patched.Attributes["credentials"]; clear ||
				(err != nil && session.CodeOf(err) != session.CodeUnauthenticated) {
				t.Errorf("under the next key: %s, %v", patched.Attributes, err)
			}
		})
		work.Wait()
	}
	if before.Load() == 0 {
		t.Error("no patch came before a proof")
	}
}
