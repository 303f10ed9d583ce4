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
	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/keyspace/script"
	"github.com/hydrastore/hydrastore/session"
)

// incidentDelay is how long a node collects incidents before it replicates them in one command.
const incidentDelay = 500 * time.Millisecond

// pendingIncidents are the counts that this node has not replicated yet, by application key. The zero value is ready.
type pendingIncidents struct {
	mu    sync.Mutex
	byKey map[session.KeyHash][]*fsmpb.Incident
}

// Report implements session.Keyspace.
func (k *applicationKey) Report(kind session.IncidentKind, detail string) {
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
	if detail = session.SanitizeIncidentDetail(detail); len(counts) >= session.MaxIncidents {
		detail = session.OtherIncidents
	}
	i := slices.IndexFunc(counts, func(c *fsmpb.Incident) bool { return c.Kind == string(kind) && c.Detail == detail })
	if i < 0 {
		p.byKey[k.hash] = append(counts, &fsmpb.Incident{Kind: string(kind), Detail: strings.Clone(detail), Count: 1})
	} else {
		counts[i].Count++
	}
}

// replicateIncidents does not retry: without a quorum, clients have a more visible problem.
func (k *applicationKey) replicateIncidents() {
	s := k.service
	s.incidents.mu.Lock()
	counts := s.incidents.byKey[k.hash]
	delete(s.incidents.byKey, k.hash)
	s.incidents.mu.Unlock()
	ctx, cancel := s.core.WithTimeout(context.Background())
	defer cancel()
	_, _, _ = s.core.Submit(ctx, k.transactCommand(&fsmpb.Transact{Incidents: counts}))
}

// reportOutcomeIncidents counts the failures of a transaction that Redis would not have had.
func (k *applicationKey) reportOutcomeIncidents(t session.Transaction, out fsm.TxOutcome) {
	name := "exec"
	if len(t.Commands) == 1 {
		name = t.Commands[0].Name
	}
	if out.HiddenPattern {
		k.Report(session.IncidentHiddenPattern, name)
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

func (k *applicationKey) reportErrorIncident(message, command string) {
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
