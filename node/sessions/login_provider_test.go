package sessions_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestLogin_SharingTokensTakesOneAtATimePerUser(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		release := s.Log.LoseCommands(0)
		var logins sync.WaitGroup
		for _, user := range []string{"eve", "eve", "eve", "ada"} {
			login := session.Login{
				User: "corp." + user, Identity: &session.ProviderIdentity{Issuer: "https://id.example", Subject: user},
				Provider: &session.ProviderLogin{
					ProviderGrant: session.ProviderGrant{ValidFor: time.Hour}, RevalidateIn: time.Hour, SharesTokens: true,
				},
			}
			logins.Go(func() { _, _ = s.Login(t.Context(), contract.Call{}, login) }) // the log loses all
			synctest.Wait()
		}
		if sent, queued := s.Log.Waiting(); sent+queued != 2 {
			t.Errorf("%d logins have reached the log, want one of each user", sent+queued)
		}
		release()
		logins.Wait()
	})
}
