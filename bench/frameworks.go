package main

import (
	_ "embed"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/api/forwardauth"
)

// framework is the traffic of one session library with its default settings. README.md lists the sequences.
type framework struct {
	name string
	// login returns the command that stores the session of a logged-in user, and one that sets its TTL if needed.
	login func(visit) []command
	pages []page
	// native is set if Hydrastore stores the sessions through the REST API. The commands are then for Redis only.
	native bool
	// forSite is set if the native sessions are for a protected site instead of the REST API.
	forSite bool
	// repeats is set if the sessions are those of express-tokens, with other traffic.
	repeats bool
}

// page is one kind of page view, and one table row for each target.
type page struct {
	name     string
	commands func(visit) []command
	changes  bool   // the view changes the cart
	path     string // the HTTP request of a native framework
	// reconnects opens and authenticates a new connection for each view, as PHP does by default.
	reconnects bool
	// saturates sends each view as soon as a connection is free, instead of at a given rate.
	saturates bool
}

// command is one round trip.
type command struct {
	args    []any
	want    string // the reply must contain it
	durable bool   // it changes the session, so Redis must wait for a replica
}

const (
	ttlSeconds = int(idleTimeout / time.Second)
	ttlMillis  = int(idleTimeout / time.Millisecond)
)

func frameworks() []framework {
	return []framework{
		express("express", 0),
		express("express-tokens", 1100),
		savesEveryView("laravel", laravelSave),
		{name: "django", login: djangoSave, pages: pages(djangoView, djangoChange)},
		{name: "spring", login: springLogin, pages: pages(springView, springChange)},
		savesEveryView("symfony", symfonySave),
		{name: "rest", native: true, login: express("", 0).login, pages: []page{
			{name: "check", commands: getex, path: "/v1/session"},
		}},
		protectedSite(),
		otherTraffic(),
	}
}

// otherTraffic has the sessions of express-tokens, and three patterns that are independent of a framework.
func otherTraffic() framework {
	f := express("traffic", 1100)
	get := func(v visit) []command { return []command{v.read("GET", v.expressKey())} }
	limited := func(v visit) []command {
		return append(get(v), command{args: []any{"INCR", fmt.Sprint("requests:", v.user%1000)}})
	}
	f.repeats = true
	f.pages = []page{
		{name: "rate limiter", commands: limited},
		{name: "new connection", commands: get, reconnects: true},
		{name: "saturated SET", commands: f.login, changes: true, saturates: true},
	}
	return f
}

func getex(v visit) []command { return []command{v.read("GETEX", v.expressKey(), "EX", ttlSeconds)} }

func protectedSite() framework {
	return framework{name: "site", native: true, forSite: true, login: express("", 0).login, pages: []page{
		{name: "forward-auth", commands: getex, path: forwardauth.Path},
	}}
}

func pages(unchanged, changed func(visit) []command) []page {
	return []page{{name: "unchanged", commands: unchanged}, {name: "changed", commands: changed, changes: true}}
}

// visit is the state of one user's session at a page view. Keys and values depend on nothing else.
type visit struct {
	user int
	cart int // the number of changes so far
	at   time.Time
}

// userID has seven digits or more, so that it does not occur in another user's session by chance.
func (v visit) userID() string { return strconv.Itoa(1_000_000 + v.user) }

const (
	hexDigits    = "0123456789abcdef"
	lowerAlnum   = hexDigits + "ghijklmnopqrstuvwxyz"
	alphanumeric = lowerAlnum + "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
)

// random returns n random characters that are fixed for a user and n.
func (v visit) random(n int, alphabet string) string {
	source := rand.New(rand.NewPCG(uint64(v.user), uint64(n)))
	text := make([]byte, n)
	for i := range text {
		text[i] = alphabet[source.IntN(len(alphabet))]
	}
	return string(text)
}

// read is a command that must return the user's session.
func (v visit) read(args ...any) command { return command{args: args, want: v.userID()} }

func write(args ...any) command { return command{args: args, want: "OK", durable: true} }

// existing is a command that returns 1 if the key exists.
func existing(args ...any) command { return command{args: args, want: "1"} }

// refresh marks a write that changes at most a timestamp.
func refresh(c command) command {
	c.durable = false
	return c
}

func (v visit) expressKey() string { return "sess:" + v.random(32, alphanumeric) }

// express is express-session with connect-redis and passport. A token pads the value to size bytes, unless size is 0.
func express(name string, size int) framework {
	save := func(v visit) command {
		value := fmt.Sprintf(`{"cookie":{"originalMaxAge":%d,"expires":%q,"httpOnly":true,"path":"/"},`+
			`"passport":{"user":%s},"cart":[%d]`,
			ttlMillis, v.at.Add(idleTimeout).UTC().Format("2006-01-02T15:04:05.000Z"), v.userID(), v.cart)
		if size > 0 {
			value += `,"tokens":"` + v.random(size-len(value)-len(`,"tokens":""}`), alphanumeric) + `"`
		}
		return write("SET", v.expressKey(), value+"}", "EX", ttlSeconds)
	}
	return framework{name: name, login: func(v visit) []command { return []command{save(v)} }, pages: pages(
		func(v visit) []command {
			return []command{v.read("GET", v.expressKey()), existing("EXPIRE", v.expressKey(), ttlSeconds)}
		},
		func(v visit) []command { return []command{v.read("GET", v.expressKey()), save(v)} },
	)}
}

// savesEveryView is a framework that reads the session and writes it back, changed or not.
func savesEveryView(name string, save func(visit) command) framework {
	view := func(v visit, c command) []command { return []command{v.read("GET", c.args[1]), c} }
	return framework{name: name, login: func(v visit) []command { return []command{save(v)} }, pages: pages(
		func(v visit) []command { return view(v, refresh(save(v))) },
		func(v visit) []command { return view(v, save(v)) },
	)}
}

func phpString(s string) string { return fmt.Sprintf(`s:%d:"%s";`, len(s), s) }

func laravelSave(v visit) command {
	value := fmt.Sprintf(`a:5:{s:6:"_token";%ss:9:"_previous";a:1:{s:3:"url";%s}`+
		`s:6:"_flash";a:2:{s:3:"old";a:0:{}s:3:"new";a:0:{}}s:4:"cart";a:1:{i:0;i:%d;}`+
		`s:50:"login_web_59ba36addc2b2f9401580f014c7f58ea4e30989d";i:%s;}`,
		phpString(v.random(41, alphanumeric)[1:]), // 41: independent of the key
		phpString(fmt.Sprint("https://shop.example/products/", v.user%1000+v.cart)), v.cart, v.userID())
	return write("SETEX", "laravel_database_laravel_cache:"+v.random(40, alphanumeric), ttlSeconds, phpString(value))
}

// symfonySave writes the token of Symfony 5.4 after a form login. InMemoryUser inherits its fields from User.
func symfonySave(v visit) command {
	const user = `Symfony\Component\Security\Core\User\InMemoryUser`
	const parent = `Symfony\Component\Security\Core\User\User`
	private := func(field string) string { return phpString("\x00" + parent + "\x00" + field) }
	fields := private("username") + phpString(v.userID()) +
		private("password") + phpString("$2y$13$"+v.random(53, alphanumeric)) +
		private("enabled") + "b:1;" + private("accountNonExpired") + "b:1;" +
		private("credentialsNonExpired") + "b:1;" + private("accountNonLocked") + "b:1;" +
		private("roles") + `a:1:{i:0;s:9:"ROLE_USER";}` + private("extraFields") + "a:0:{}"
	token := `O:74:"Symfony\Component\Security\Core\Authentication\Token\UsernamePasswordToken":3:` +
		`{i:0;N;i:1;s:4:"main";i:2;a:5:{i:0;O:49:"` + user + `":8:{` + fields +
		`}i:1;b:1;i:2;N;i:3;a:0:{}i:4;a:1:{i:0;s:9:"ROLE_USER";}}}`
	value := fmt.Sprintf(`_sf2_attributes|a:3:{s:4:"cart";a:1:{i:0;i:%d;}s:23:"_security.last_username";%s`+
		`s:14:"_security_main";%s}_sf2_meta|a:3:{s:1:"u";i:%d;s:1:"c";i:%d;s:1:"l";i:0;}`,
		v.cart, phpString(v.userID()), phpString(token), v.at.Unix(), 1_700_000_000+v.user)
	return write("SETEX", "sf_s"+v.random(26, lowerAlnum), ttlSeconds, value)
}

func (v visit) djangoKey() string {
	return ":1:django.contrib.sessions.cache" + v.random(32, lowerAlnum)
}

// djangoSave writes a dict in pickle protocol 4.
func djangoSave(v visit) []command {
	text := func(s string) string { return string([]byte{0x8c, byte(len(s))}) + s + "\x94" }
	frame := "}\x94(" + text("cart") + "]\x94K" + string([]byte{byte(v.cart)}) + "a" +
		text("_auth_user_id") + text(v.userID()) +
		text("_auth_user_backend") + text("django.contrib.auth.backends.ModelBackend") +
		text("_auth_user_hash") + text(v.random(64, hexDigits)) + "u."
	header := binary.LittleEndian.AppendUint64([]byte("\x80\x04\x95"), uint64(len(frame)))
	return []command{write("SET", v.djangoKey(), string(header)+frame, "PX", ttlMillis)}
}

func djangoView(v visit) []command { return []command{v.read("GET", v.djangoKey())} }

func djangoChange(v visit) []command {
	return append(append(djangoView(v), djangoView(v)...), djangoSave(v)...)
}

// springContext is the serialized SecurityContext that Spring Security 7.2 stores after a form login. The user is "ann"
// at 127.0.0.1; the login time and the id of the previous session are zeroed.
//
//go:embed spring-context.ser
var springContext string

func uuid(hex string) string {
	return hex[:8] + "-" + hex[8:12] + "-" + hex[12:16] + "-" + hex[16:20] + "-" + hex[20:32]
}

func (v visit) springKey() string { return "spring:session:sessions:" + uuid(v.random(32, hexDigits)) }

// The serialized forms of java.lang.Long and java.lang.Integer, up to the big-endian value.
const (
	javaNumber  = "\x00\x05valuexr\x00\x10java.lang.Number\x86\xac\x95\x1d\x0b\x94\xe0\x8b\x02\x00\x00xp"
	javaLong    = "\xac\xed\x00\x05sr\x00\x0ejava.lang.Long;\x8b\xe4\x90\xcc\x8f#\xdf\x02\x00\x01J" + javaNumber
	javaInteger = "\xac\xed\x00\x05sr\x00\x11java.lang.Integer\x12\xe2\xa0\xa4\xf7\x81\x878\x02\x00\x01I" + javaNumber
)

func javaTime(t time.Time) string {
	return string(binary.BigEndian.AppendUint64([]byte(javaLong), uint64(t.UnixMilli())))
}

func javaInt(n int) string {
	return string(binary.BigEndian.AppendUint32([]byte(javaInteger), uint32(n)))
}

func javaString(s string) string { return string([]byte{'t', 0, byte(len(s))}) + s }

func springExpire(v visit) command {
	return existing("PEXPIREAT", v.springKey(), v.at.Add(idleTimeout).UnixMilli())
}

func springLogin(v visit) []command {
	const instant = "w\r\x02" // of java.time.Instant, followed by 8 bytes of seconds and 4 of nanoseconds
	login := binary.BigEndian.AppendUint64([]byte(instant), uint64(v.at.Unix()))
	login = binary.BigEndian.AppendUint32(login, uint32(v.at.Nanosecond()))
	address := fmt.Sprintf("10.%d.%d.%d", byte(v.user>>16), byte(v.user>>8), byte(v.user))
	context := springContext
	for _, pair := range [][2]string{
		{javaString("ann"), javaString(v.userID())},
		{javaString("127.0.0.1"), javaString(address)},
		{uuid(strings.Repeat("0", 32)), uuid(v.random(33, hexDigits))}, // 33: independent of the key
		{instant + strings.Repeat("\x00", 12), string(login)},
	} {
		context = strings.Replace(context, pair[0], pair[1], 1)
	}
	return []command{
		write("HMSET", v.springKey(), "creationTime", javaTime(v.at), "lastAccessedTime", javaTime(v.at),
			"maxInactiveInterval", javaInt(ttlSeconds), "sessionAttr:SPRING_SECURITY_CONTEXT", context,
			"sessionAttr:cart", javaInt(v.cart)),
		springExpire(v),
	}
}

// springRequest is a request of Spring Session 4.2 with its default repository.
func springRequest(v visit, save command) []command {
	return []command{v.read("HGETALL", v.springKey()), existing("EXISTS", v.springKey()), save, springExpire(v)}
}

func springView(v visit) []command {
	return springRequest(v, refresh(write("HMSET", v.springKey(), "lastAccessedTime", javaTime(v.at))))
}

func springChange(v visit) []command {
	return springRequest(v,
		write("HMSET", v.springKey(), "lastAccessedTime", javaTime(v.at), "sessionAttr:cart", javaInt(v.cart)))
}
