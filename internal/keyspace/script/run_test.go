package script_test

import (
	"context"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/keyspace/script"
)

const memoryLimit = "SCRIPTLIMIT script exceeded the memory limit"

func TestRun_EnforcesMaxBytes(t *testing.T) {
	t.Parallel()
	const shared = "local t = {} for i = 1, 15 do t = {t, t} end "
	sources := []string{
		"local t = {} t[10000] = 1", "local t = {[10000] = 1}", "rawset({}, 10000, 1)", "table.insert({}, 10000, 1)",
		shared + "return t", shared + "cjson.encode(t)", shared + "cmsgpack.pack(t)",
		"pcall(string.rep, 'a', 1e5)", "return pcall(string.rep, 'a', 1e5)",
		"return xpcall(function() s:rep(100) end, function() return 1 end)",
		"return xpcall(error, function() s:rep(100) end)",
		"pcall(pcall, pcall, pcall, pcall, type, 1)",
		"for i = 1, 100 do pcall(unpack, t, 1, 100) end",
		"setmetatable(t, {__add = 1}) for i = 1, 5 do pcall(function() return t + s end) end",
	}
	for _, step := range []string{
		"local x = s .. s", "s:rep(2)", "s:upper()", "s:reverse()", "s:format()", "s:gsub('b', '')", "s:gmatch('')",
		"local x = {}", "local x = function() end", "t[i] = i", "t[-i] = i", "table.insert(t, 1, i)", "table.concat(t)",
		"table.sort(t)", "string.char(s:byte(1, 99))", "pcall(error, s)", "pcall(assert, false, s)",
		"redis.call('get', s)", "redis.pcall('ping')", "redis.sha1hex('')", "struct.pack('s', s)",
		"cjson.decode('[]')", `cmsgpack.unpack('\144')`,
	} {
		sources = append(sources, "for i = 1, 3000 do "+step+" end")
	}
	for _, source := range sources {
		s, in := compile(t, "local s = ('a'):rep(1000) local t = {s} "+source), invocation()
		if reply, err := s.Run(t.Context(), in); err != nil || reply.Kind == keyspace.KindError {
			t.Errorf("%s: with the default limit: %v %s", source, err, reply.Str)
		}
		in.Limits.MaxBytes = 64 << 10
		if got := evaluate(t, s, in); !strings.HasPrefix(got, memoryLimit) {
			t.Errorf("%s: got %.80s", source, got)
		}
	}
}

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestRun_HeapStaysNearMaxBytes(t *testing.T) { // not parallel: it measures the heap
	for _, step := range []string{
		"t[i] = {}", "t[i] = {a = i, [0.5] = i}", "t['k' .. i] = i", "t[-i] = i", "t[i] = string.sub(i / 3, 1)",
		"for j = 200, 232 do end t[i] = i", "for j = 200, 232 do end t[i] = function() return i end",
		"t[i] = ('a'):gmatch('.')", "t[i] = ('%99d%d'):format(i, i)",
	} {
		s := compile(t, "local t, check = {}, 500 for i = 1, 1e5 do "+step+
			" if i > check then check = i * 1.2 redis.call('measure') end end")
		in, before, peak := invocation(), liveHeap(), 0
		in.Limits.MaxBytes = 2 << 20
		in.Call = func([]string) keyspace.Reply {
			peak = max(peak, liveHeap()-before)
			return keyspace.Reply{}
		}
		got := evaluate(t, s, in)
		t.Logf("%s: %.2f times MaxBytes", step, float64(peak)/float64(in.Limits.MaxBytes))
		if !strings.HasPrefix(got, memoryLimit) || peak == 0 || peak > 2*in.Limits.MaxBytes {
			t.Errorf("%s: got %s with %d bytes on the heap", step, got, peak)
		}
	}
}

func TestRun_EnforcesTimeout(t *testing.T) {
	t.Parallel()
	for _, source := range []string{
		"for i = 1, 1e8 do end",
		"return pcall(function() for i = 1, 1e8 do end end)",
		"return ('a'):rep(10000):find('a*b')",
	} {
		in := invocation()
		in.Limits.Timeout = 5 * time.Millisecond
		if got := evaluate(t, compile(t, source), in); got != "SCRIPTLIMIT script exceeded the time limit of 5ms" {
			t.Errorf("%s: got %s", source, got)
		}
	}
}

func TestRun_StopsAfterCancelOrPanic(t *testing.T) {
	t.Parallel()
	s := compile(t, "pcall(redis.pcall, 'ping') redis.call('ping')")
	for want, interrupt := range map[keyspace.Error]func(cancel func()){
		"SCRIPTLIMIT script was canceled":                       func(cancel func()) { cancel() },
		"SCRIPTLIMIT script failed with an internal error: bug": func(func()) { panic("bug") },
	} {
		ctx, cancel := context.WithCancel(t.Context())
		in, calls := invocation(), 0
		in.Call = func([]string) keyspace.Reply {
			calls++
			interrupt(cancel)
			return keyspace.OK()
		}
		if _, err := s.Run(ctx, in); err != want || calls != 1 {
			t.Errorf("got %v after %d calls, want %v after 1", err, calls, want)
		}
		cancel()
	}
}

func TestRun_ReportsScriptErrors(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ source, want string }{
		{"local function f(n) return n > 0 and f(n - 1) end return f(300)", "stack overflow"},
		{"local function f(n, ...) return n > 0 and f(n - 1, ...) end f(30, unpack({}, 1, 1000))", "overflow"},
		{"local function f(...) return f(1, ...) end f(unpack({}, 1, 7000))", "-ERR stack overflow"},
		{"local t = {} for i = 1, 1001 do t = {t} end return t", "[-ERR reached lua stack limit]"},
		{"cjson.decode_max_depth(2000) cjson.decode(('['):rep(1001))", "too many nested"},
		{`cmsgpack.unpack(('\145'):rep(1002))`, "too many nested"},
		{"string.find('', ('a?'):rep(1001))", "pattern too complex"},
		{"#!lua\nlocal t = {}\nt.a.b = 1", "user_script:3: attempt to index a nil value"},
		{"local function f()\nserver.call('incr')\nend\nf()", "on @user_script:2."},
		{"error('a\\r\\nb')", "a  b"},
	} {
		if got := evaluate(t, compile(t, c.source), invocation()); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %.200s, want %s", c.source, got, c.want)
		}
	}
}

func TestRun_ConcurrentRunsShareNoState(t *testing.T) {
	t.Parallel()
	s := compile(t, `
		local seen = {KEYS[1], cjson.encode(0.25), type(redis.call('get'))}
		local visited = {}
		local function modify(t)
			if type(t) ~= 'table' or visited[t] then return end
			visited[t] = true
			assert(not (pcall(rawset, t, 1, 1) or pcall(setmetatable, t, {}) or pcall(function() t.x = 1 end)))
			for _, v in pairs(t) do modify(v) modify(getmetatable(v)) end
		end
		modify(_G)
		KEYS[1] = 'changed' cjson.encode_number_precision(1) redis.setresp(3)
		return seen`)
	var group sync.WaitGroup
	for range 4 {
		group.Go(func() {
			for range 10 {
				if got, want := evaluate(t, s, invocation()), `*[$"key" $"0.25" $"boolean"]`; got != want {
					t.Errorf("got %s, want %s", got, want)
				}
			}
		})
	}
	group.Wait()
	random := compile(t, "local n = math.random() math.randomseed(1) return tostring(n)")
	evaluate(t, random, invocation())
	if first := evaluate(t, random, invocation()); first == evaluate(t, random, invocation()) {
		t.Errorf("the seed outlives a run: got %s twice", first)
	}
}

func TestRun_ConvertsRareReplyKinds(t *testing.T) {
	t.Parallel()
	in := invocation()
	in.Call = func([]string) keyspace.Reply {
		return keyspace.Array(
			keyspace.Reply{Kind: keyspace.KindBool},
			keyspace.Reply{Kind: keyspace.KindBigNumber, Str: "12"},
			keyspace.Reply{Kind: keyspace.KindVerbatim, Str: "txt:a"},
		)
	}
	for version, want := range map[string]string{"2": `*[:0 $"12" $"a"]`, "3": `*[#f (12 ="txt:a"]`} {
		if got := evaluate(t, compile(t, "redis.setresp("+version+") return redis.call('x')"), in); got != want {
			t.Errorf("RESP%s: got %s, want %s", version, got, want)
		}
	}
}

func FuzzRun(f *testing.F) {
	for _, e := range examples(f) {
		f.Add(e.source)
	}
	f.Fuzz(func(t *testing.T, source string) {
		s, err := script.Compile(source)
		if err != nil {
			return
		}
		in := invocation()
		in.Limits = script.Limits{Timeout: 20 * time.Millisecond, MaxBytes: 1 << 20}
		reply, err := s.Run(t.Context(), in)
		if err != nil && !strings.HasPrefix(err.Error(), "SCRIPTLIMIT script exceeded") {
			t.Fatal(err)
		}
		if reply.Kind == keyspace.KindError && strings.ContainsAny(reply.Str, "\r\n") {
			t.Fatalf("line break in %q", reply.Str)
		}
	})
}
