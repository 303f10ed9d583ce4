package kv

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/keyspace/script"
	"github.com/hydrastore/hydrastore/session"
)

// incidentDelay is how long a node counts incidents (Redis compatibility problems, such as unsupported commands) before
// it replicates the counts in one command.
const incidentDelay = 500 * time.Millisecond

// unreplicatedIncidentCounts holds, by application key, the counts of Redis compatibility problems that this node has
// not replicated yet. The zero value is ready to use.
type unreplicatedIncidentCounts struct {
	mu    sync.Mutex
	byKey map[session.KeyHash][]*fsmpb.Incident
}

// Report implements contract.Keyspace.
func (k *authenticatedApp) Report(kind session.IncidentKind, detail string) {
	p := &k.service.incidents
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byKey == nil {
		p.byKey = map[session.KeyHash][]*fsmpb.Incident{}
	}
	counts := p.byKey[k.hash]
	if len(counts) == 0 {
		time.AfterFunc(incidentDelay, k.replicateIncidents)
	}
	detail = contract.SanitizeIncidentDetail(detail)
	if len(counts) >= contract.MaxIncidents {
		detail = session.OtherIncidents
	}
	i := slices.IndexFunc(counts, func(c *fsmpb.Incident) bool { return c.Kind == string(kind) && c.Detail == detail })
	if i < 0 {
		p.byKey[k.hash] = append(counts, &fsmpb.Incident{Kind: string(kind), Detail: strings.Clone(detail), Count: 1})
	} else {
		counts[i].Count++
	}
}

// replicateIncidents writes the key's pending counts of Redis compatibility problems to the log. It does not retry:
// without a quorum, clients have a more visible problem anyway.
func (k *authenticatedApp) replicateIncidents() {
	s := k.service
	s.incidents.mu.Lock()
	counts := s.incidents.byKey[k.hash]
	delete(s.incidents.byKey, k.hash)
	s.incidents.mu.Unlock()
	ctx, cancel := s.core.WithTimeout(context.Background())
	defer cancel()
	_, _, _ = s.core.Submit(ctx, k.transactCommand(&fsmpb.Transact{Incidents: counts}))
}

// reportTransactionIncidents counts a transaction's failures that would not have occurred in Redis, such as an
// unsupported command or an exceeded size limit.
func (k *authenticatedApp) reportTransactionIncidents(t contract.Transaction, out fsm.TxOutcome) {
	name := "exec"
	if len(t.Commands) == 1 {
		name = t.Commands[0].Name
	}
	if errors.Is(out.Err, fairqueue.ErrShed) {
		k.Report(session.IncidentOverloaded, name)
		k.service.core.CountShed(k.owner())
	}
	if errors.Is(out.Err, fsm.ErrOldValuesTooLarge) {
		k.Report(session.IncidentOverloaded, name+" (keys replaced meanwhile)")
	}
	if err, ok := errors.AsType[keyspace.Error](out.Err); ok {
		k.reportErrorIncident(string(err), name)
	}
	for i, reply := range out.Replies {
		if reply.Kind == keyspace.KindError && !isScriptCommand(t.Commands[i]) {
			k.reportErrorIncident(reply.Str, t.Commands[i].Name)
		}
	}
}

func (k *authenticatedApp) reportErrorIncident(message, command string) {
	switch code, _, _ := strings.Cut(message, " "); code {
	case keyspace.CodeUnsupported:
		k.Report(session.IncidentUnsupported, command)
	case keyspace.CodeTooLarge:
		k.Report(session.IncidentTooLarge, command)
	case script.CodeLimit:
		k.Report(session.IncidentScriptLimit, command)
	case "OOM":
		k.Report(session.IncidentOutOfMemory, command)
	}
}
