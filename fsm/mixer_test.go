package fsm_test

import (
	"net/netip"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// mixer generates commands that combine all features. It mutates the golden commands, which have every field, and
// directs them at the sessions that exist. So it covers a new feature without a change to the model.
type mixer struct {
	*history
	log       *log
	templates []*fsmpb.Command
	logins    []*fsmpb.Command // the templates that create a session
	keys      []session.KeyHash
	lastKey   int

	// Of the command that is being mutated.
	key   session.KeyHash
	id    session.ID
	user  string
	dueMS int64 // of the session's revalidation
}

var (
	mixedUsers     = []string{"ann", "bob", "ada", "corp.eve", "shop"}
	mixedPolicies  = []string{"default", "default", "web", "api"}
	mixedAddresses = []string{"192.0.2.1", "192.0.2.1", "192.0.2.1", "2001:db8::1", "64:ff9b::1:0:0", "64:ff9b::1", "::"}
)

func newMixer(l *log, seed uint64) *mixer {
	x := &mixer{history: newHistory(seed), log: l, lastKey: 1000}
	x.logins = []*fsmpb.Command{
		directoryLoginWithRecheck(1, start+1000), create(providerLoginAtSite(1, "corp.eve")), delegate(delegation(1, 2)),
	}
	for _, step := range goldenSteps() {
		c := step.command
		createsSession := c.GetCreateSession() != nil || c.GetDelegateSession() != nil || c.GetCreateSiteKey() != nil
		switch {
		case !x.chance(50): // each history lacks some features, so that the others meet often
		case createsSession:
			x.logins = append(x.logins, c)
		default:
			x.templates = append(x.templates, c)
		}
	}
	return x
}

// mixerSetup creates what most commands need, or repairs it.
func mixerSetup() []*fsmpb.Command {
	shop := application("shop", 0)
	shop.Settings.Realm = "cluster"
	commands := []*fsmpb.Command{
		putUser(account("ann", "hash", admin)), putUser(account("bob", "hash")), putApplication(shop),
	}
	for _, name := range mixedPolicies {
		p := timers(name, 300_000, 0, 0)
		p.PermanentAllowed, p.DeviceBound = new(true), fsmpb.DeviceBinding_DEVICE_BINDING_OFFER
		commands = append(commands, putPolicy(p))
	}
	return commands
}

// entry returns the commands of the next entry.
func (x *mixer) entry() (commands []*fsmpb.Command) {
	if len(x.log.entries)%30 == 0 {
		return mixerSetup()
	}
	x.keys = slices.DeleteFunc(x.keys, func(key session.KeyHash) bool {
		return x.log.m.DescribeKey(key) == fsm.KeyDescription{}
	})
	earlierKeys := x.keys
	for range 1 + x.IntN(24) {
		commands = append(commands, x.command(earlierKeys))
	}
	return commands
}

func (x *mixer) command(keys []session.KeyHash) *fsmpb.Command {
	x.chooseTarget(keys)
	if x.chance(8) {
		return x.redisCommand()
	}
	c := proto.CloneOf(pick(x.history, pick(x.history, [][]*fsmpb.Command{x.logins, x.templates})))
	for tries := 0; tries < 8 && !x.targetSuits(c); tries++ {
		x.chooseTarget(keys)
	}
	if login := c.GetCreateSession(); login != nil && x.chance(90) {
		x.user = x.userFor(login)
	}
	x.mutate(c.ProtoReflect().Get(c.ProtoReflect().WhichOneof(commandKind)).Message())
	return c
}

// targetSuits reports false if a command needs a rare kind of session, and the target is of another.
func (x *mixer) targetSuits(c *fsmpb.Command) bool {
	r, _ := x.log.m.SessionByKey(x.key)
	switch {
	case c.GetCreateSiteKey() != nil, c.GetDelegateSession().GetSite() != "":
		return r.Audience.IsBrowser()
	case c.GetRedeemSiteCode() != nil:
		return !r.Parent.IsZero()
	case c.GetRotateByDevice() != nil:
		return r.DeviceBound
	}
	return true
}

// userFor returns a user whose login of that kind normally succeeds.
func (x *mixer) userFor(login *fsmpb.CreateSession) string {
	switch {
	case login.GetExternal().GetPin() != nil:
		return "corp.eve"
	case login.External != nil:
		return "ada"
	case login.Trusted:
		return pick(x.history, []string{"ada", "bob"})
	}
	return pick(x.history, []string{"ann", "bob"})
}

func (x *mixer) redisCommand() *fsmpb.Command {
	name := func() string { return pick(x.history, []string{sessionKey(0), sessionKey(1), sessionKey(2), "plain"}) }
	return ofShop(pick(x.history, []*fsmpb.Operation{
		setText(x.IntN(3), "text", x.user), setText(x.IntN(100), "text", x.user), setText(x.IntN(3), "text", ""),
		operation("rename", name(), name()), operation("copy", name(), name(), "replace"), operation("del", name()),
		operation("persist", name()), operation("move", name(), "1"),
	}), x.IntN(1<<30))
}

var commandKind = (&fsmpb.Command{}).ProtoReflect().Descriptor().Oneofs().ByName("kind")

func (x *mixer) chooseTarget(keys []session.KeyHash) {
	x.user = pick(x.history, mixedUsers)
	if len(keys) == 0 {
		return
	}
	x.key = pick(x.history, keys)
	r, found := x.log.m.SessionByKey(x.key)
	x.id = r.ID
	if found && x.chance(60) {
		x.user = r.User
	}
	if p := x.log.m.ProviderSessionOf(r.ID); p != nil {
		x.dueMS = p.DueAt.UnixMilli()
	}
}

func (x *mixer) mutate(m protoreflect.Message) {
	for i := range m.Descriptor().Fields().Len() {
		f := m.Descriptor().Fields().Get(i)
		switch {
		case f.Name() == "expected_version" && f.HasPresence(), x.chance(1):
			m.Clear(f)
		case f.IsList():
			x.mutateList(f, m.Mutable(f).List())
		case !m.Has(f) && f.Name() != "user_version" && !x.chance(4):
		case f.Name() == "caller" && m.Descriptor().Name() != "CreateSiteKey" && x.chance(70):
			m.Set(f, protoreflect.ValueOf(system().ProtoReflect()))
		case f.Message() != nil && m.Has(f):
			x.mutate(m.Mutable(f).Message())
		case f.Message() == nil:
			m.Set(f, protoreflect.ValueOf(x.valueFor(f, m.Get(f).Interface())))
		}
	}
	if c, ok := m.Interface().(interface{ GetTrusted() bool }); ok && c.GetTrusted() {
		m.Clear(m.Descriptor().Fields().ByName("user_version"))
	}
}

func (x *mixer) mutateList(f protoreflect.FieldDescriptor, list protoreflect.List) {
	for i := range list.Len() {
		if f.Message() != nil {
			x.mutate(list.Get(i).Message())
		} else {
			list.Set(i, protoreflect.ValueOf(x.valueFor(f, list.Get(i).Interface())))
		}
	}
}

// valueFor returns the replacement for the old value of a scalar field.
func (x *mixer) valueFor(f protoreflect.FieldDescriptor, old any) any {
	switch f.ContainingMessage().Name() + "." + f.Name() {
	case "CreateSession.key_hash", "CreateSiteKey.key_hash", "RedeemSiteCode.key_hash":
		return x.newKey()
	case "CreateSession.id", "CreateSiteKey.id", "DelegateSession.id":
		return bytesOf(idOf(x.lastKey))
	case "PutUser.name", "DeleteUser.name", "Pin.subject":
		return x.user
	case "PutPolicy.name", "DeletePolicy.name", "CreateSession.policy":
		return pick(x.history, mixedPolicies)
	case "RevalidateSession.due_ms":
		return x.dueMS
	}
	switch old := old.(type) {
	case []byte:
		return x.bytesFor(f.Name(), old)
	case bool:
		return !old || x.chance(90)
	case protoreflect.EnumNumber:
		if x.chance(30) {
			values := f.Enum().Values()
			return values.Get(x.IntN(values.Len())).Number()
		}
	case int64:
		if isTimestamp := old > start/2; isTimestamp {
			return old - start + x.log.clock
		}
	}
	return x.namedValueFor(f.Name(), old)
}

func (x *mixer) namedValueFor(name protoreflect.Name, old any) any {
	switch name {
	case "user":
		return x.user
	case "new_name":
		return pick(x.history, mixedUsers)
	case "user_version", "expected_version":
		u, _ := x.log.m.User(x.user)
		return u.Version
	case "max_sessions", "max_sessions_per_user", "max_sessions_per_address":
		return x.Uint32N(12)
	}
	return old
}

func (x *mixer) bytesFor(name protoreflect.Name, old []byte) []byte {
	switch name {
	case "new_key_hash", "successor_hash":
		return x.newKey()
	case "key_hash", "code_hash", "replaces":
		return bytesOf(x.key)
	case "id", "ids", "except_id", "revoke_id", "revoked_ids":
		return bytesOf(x.id)
	case "address":
		address := netip.MustParseAddr(pick(x.history, mixedAddresses)).As16()
		return address[:]
	}
	return old
}

func (x *mixer) newKey() []byte {
	x.lastKey++
	x.keys = append(x.keys, keyOf(x.lastKey))
	return bytesOf(keyOf(x.lastKey))
}
