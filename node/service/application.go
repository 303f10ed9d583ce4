package service

import (
	"context"
	"io"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/kv"
	"github.com/hydrastore/hydrastore/session"
)

// deleteDraws bounds how often the sessions are ended anew that an application makes while it is being deleted.
const deleteDraws = 5

// OpenKeyspace implements session.Applications.
func (s *Service) OpenKeyspace(ctx context.Context, c session.Call, name string) (session.Keyspace, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	c.Consistency, c.MinIndex = session.Linearizable, ""
	point, err := s.core.Read(ctx, c)
	if err != nil {
		return nil, session.AsError("read", err)
	}
	p := &principal{call: c, point: point, hash: c.Key.Hash()}
	p.record, _ = s.fsm.SessionByKey(p.hash)
	application := s.fsm.ApplicationOf(p.hash)
	if application == nil || !p.record.ApplicationKey || !s.allowsAddress(p.record, c.Address) {
		return nil, session.ErrNoApplicationKey()
	}
	if name != "" {
		if folded, err := session.FoldUserName(name); err != nil || folded != application.Name {
			return nil, session.ErrNoApplicationKey()
		}
	}
	if err := s.useCaller(ctx, p); err != nil {
		return nil, err
	}
	return s.kv.Open(application, c, addressBytes(c.Address)), nil
}

// touchApplicationKey implements kv.Config.TouchKey.
func (s *Service) touchApplicationKey(ctx context.Context, c session.Call, point core.ReadPoint, r fsm.Record) error {
	return s.useCaller(ctx, &principal{call: c, point: point, record: r, hash: c.Key.Hash()})
}

// CreateApplication implements session.Applications. The account, the application and its key are one log entry.
func (s *Service) CreateApplication(
	ctx context.Context, c session.Call, a session.Application,
) (made session.NewApplication, err error) {
	salt := make([]byte, len(fsm.Settings{}.Salt))
	if _, err := io.ReadFull(s.config.Random, salt); err != nil {
		return made, session.ErrInternal("make an application", err)
	}
	put := &fsmpb.PutApplication{Create: true, Salt: salt}
	if made.Key, put.Key, err = s.newApplicationKey(); err != nil {
		return made, err
	}
	made.Application, made.Meta, err = s.putApplication(ctx, c, a, put)
	return made, err
}

// newApplicationKey draws a key, and what makes its session.
func (s *Service) newApplicationKey() (key session.Key, made *fsmpb.CreateSession, err error) {
	if key, err = session.NewKeyFor("", session.KeyNative, s.config.Random); err != nil {
		return key, nil, session.ErrInternal("make a key", err)
	}
	id, err := session.NewID(s.config.Random)
	if err != nil {
		return key, nil, session.ErrInternal("make a key", err)
	}
	hash := key.Hash()
	return key, &fsmpb.CreateSession{KeyHash: hash[:], Id: id[:]}, nil
}

// UpdateApplication implements session.Applications.
func (s *Service) UpdateApplication(
	ctx context.Context, c session.Call, a session.Application,
) (session.Application, session.Meta, error) {
	return s.putApplication(ctx, c, a, &fsmpb.PutApplication{})
}

// IssueApplicationKey implements session.Applications.
func (s *Service) IssueApplicationKey(
	ctx context.Context, c session.Call, name string,
) (issued session.NewApplication, err error) {
	a, _, err := s.GetApplication(ctx, c, name)
	if err != nil {
		return issued, err
	}
	put := &fsmpb.PutApplication{}
	if issued.Key, put.Key, err = s.newApplicationKey(); err != nil {
		return issued, err
	}
	issued.Application, issued.Meta, err = s.putApplication(ctx, c, a, put)
	return issued, err
}

// putApplication fills in what an application is to be like, and writes it.
func (s *Service) putApplication(
	ctx context.Context, c session.Call, a session.Application, put *fsmpb.PutApplication,
) (session.Application, session.Meta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	a, err := a.Normal()
	if err != nil {
		return a, session.Meta{}, err
	}
	p, err := s.authenticateAs(ctx, c, session.RoleAdmin)
	if err != nil {
		return a, session.Meta{}, err
	}
	if _, err := kv.CompileProfile(a); err != nil {
		return a, session.Meta{}, err
	}
	if a.Policy == session.PresetApplication {
		if err := s.ensureApplicationPolicy(ctx, p); err != nil {
			return a, session.Meta{}, err
		}
	}
	put.Name, put.Settings = a.Name, fsm.SettingsToProto(a)
	put.Caller = p.authority(false, fsmpb.Role_ROLE_ADMIN)
	_, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutApplication{PutApplication: put}})
	if err != nil {
		return a, session.Meta{}, err
	}
	if err := s.log.WaitApplied(ctx, index); err != nil {
		return a, session.Meta{}, session.ErrOutcomeUnknown() // written, but what it looks like now is not known
	}
	s.kv.AwaitReclassification(ctx, a.Name)
	a, err = s.applicationNow(a.Name)
	return a, s.core.WriteMeta(index), err
}

// ensureApplicationPolicy gives the policy of applications that name none its first values.
func (s *Service) ensureApplicationPolicy(ctx context.Context, p *principal) error {
	if _, known := s.fsm.Policy(session.PresetApplication); known {
		return nil
	}
	policy, _ := session.Preset(session.PresetApplication)
	put := fsm.PutWholePolicy(policy)
	put.Mode, put.Caller = fsmpb.PutPolicy_MODE_CREATE, p.authority(false, fsmpb.Role_ROLE_ADMIN)
	_, _, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutPolicy{PutPolicy: put}})
	if session.CodeOf(err) == session.CodeExists {
		return nil
	}
	return err
}

// ListApplications implements session.Applications.
func (s *Service) ListApplications(ctx context.Context, c session.Call) ([]session.Application, session.Meta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.reader(ctx, c, session.RoleAdmin)
	if err != nil {
		return nil, session.Meta{}, err
	}
	all := s.fsm.Applications()
	for i := range all {
		all[i] = s.kv.WithWarnings(all[i])
	}
	return all, s.core.ReadMeta(c, p.point), nil
}

// GetApplication implements session.Applications.
func (s *Service) GetApplication(
	ctx context.Context, c session.Call, name string,
) (session.Application, session.Meta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	folded, err := session.FoldUserName(name)
	if err != nil {
		return session.Application{}, session.Meta{}, err
	}
	p, err := s.reader(ctx, c, session.RoleAdmin)
	if err != nil {
		return session.Application{}, session.Meta{}, err
	}
	a, err := s.applicationNow(folded)
	return a, s.core.ReadMeta(c, p.point), err
}

func (s *Service) applicationNow(name string) (session.Application, error) {
	a, ok := s.fsm.Application(name)
	if !ok {
		return session.Application{}, session.ErrNoSuchApplication()
	}
	return s.kv.WithWarnings(a), nil
}

// DeleteApplication implements session.Applications. The keys end first, so that the application makes no more
// sessions. If a later step fails, asking again does the rest.
func (s *Service) DeleteApplication(ctx context.Context, c session.Call, name string) (session.Revoked, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	folded, err := session.FoldUserName(name)
	if err != nil {
		return session.Revoked{}, err
	}
	p, err := s.authenticateAs(ctx, c, session.RoleAdmin)
	if err != nil {
		return session.Revoked{}, err
	}
	if _, err := s.applicationNow(folded); err != nil {
		return session.Revoked{}, err
	}
	for _, permanent := range []bool{true, false} {
		if _, err := s.write(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeUserSessions{
			RevokeUserSessions: &fsmpb.RevokeUserSessions{
				User: folded, Permanent: permanent, Caller: p.authority(false, fsmpb.Role_ROLE_ADMIN),
			},
		}}); err != nil {
			return session.Revoked{}, err
		}
	}
	return s.deleteEmptied(ctx, p, folded)
}

// deleteEmptied ends an application's sessions and removes it. A session that was on its way when the keys ended may
// come after the list.
func (s *Service) deleteEmptied(ctx context.Context, p *principal, name string) (ended session.Revoked, err error) {
	remove := &fsmpb.Command{Kind: &fsmpb.Command_DeleteApplication{DeleteApplication: &fsmpb.DeleteApplication{
		Name: name, Caller: p.authority(false, fsmpb.Role_ROLE_ADMIN),
	}}}
	for range deleteDraws {
		ids, _, err := s.selectIDs(
			ctx, session.Filter{Application: name}, session.ID{}, func(fsm.Record) bool { return true },
		)
		if err != nil {
			return session.Revoked{}, session.ErrPartlyRevoked(err, ended.Count)
		}
		part, err := s.revokeIDs(ctx, p, ids, false, session.Meta{})
		if err != nil {
			return session.Revoked{}, session.ErrPartlyRevoked(err, ended.Count)
		}
		ended.Count += part.Count
		if ended.Meta, err = s.write(ctx, remove); session.CodeOf(err) != session.CodeConflict {
			return ended, err
		}
	}
	return session.Revoked{}, session.ErrPartlyRevoked(session.ErrApplicationBusy(), ended.Count)
}
