//go:build integration

package applications_test

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// loginStack is an application or framework with its own login code. Requests have the syntax of browser.follow.
type loginStack struct {
	id, name string
	inCI     bool
	command  launcher
	backend  launcher // a server that the application needs; it gets the address in BACKEND
	// sharedConnection: all requests of a process use one connection, so a delayed write needs a second process.
	sharedConnection bool
	header           http.Header

	setup         string // creates the account
	login, logout string // default: POST /login, POST /logout
	page, marker  string // the page (GET /) contains the marker ("ann") only if the user is logged in
	write         string // writes the session; default: the page
	readOnly      bool   // no request writes the session between login and logout

	user      string // the id in the session; default: ann
	wantStale string // a documented exception to stateLoggedOut
}

const (
	annsForm      = "username=ann&password=correct-horse"
	changeRequest = "POST /change"
)

func loginStacks() []loginStack {
	return slices.Concat(wholeApplications(), pythonStacks(), otherStacks())
}

func wholeApplications() []loginStack {
	const giteaForm = " _csrf=$csrfToken&user_name=ann&password=correct-horse"
	const saml = "GET /module.php/core/authenticate.php?as=users"
	return []loginStack{
		{
			id: "gitea", name: "Gitea 1.25.5", command: shared(gitea, "gitea"), inCI: true, user: "1",
			setup: "GET / | POST /user/sign_up" + giteaForm + "&retype=correct-horse&email=ann@example.com",
			login: "GET /user/login | POST /user/login" + giteaForm, logout: "GET / | POST /user/logout _csrf=$csrfToken",
			page: "GET /user/settings/appearance", marker: "Signed in as <strong>ann<",
		},
		{
			id: "roundcube", name: "Roundcube 1.6.5", command: script("debian/roundcube.sh"), user: "1",
			backend: script("python/imap.sh"),
			login:   "GET / | POST /?_task=login _token=$_token&_action=login&_user=ann&_pass=correct-horse",
			logout:  "GET /?_task=settings | GET /?_task=logout&_token=$request_token",
			page:    "GET /?_task=settings", marker: `"task":"settings"`, write: "GET /?_task=mail&_action=compose",
		},
		{
			id: "mediawiki", name: "MediaWiki 1.39.17", command: script("debian/mediawiki.sh"), user: "1",
			login: "GET /api.php?action=query&meta=tokens&type=login&format=json | " +
				"POST /api.php action=clientlogin&format=json&loginreturnurl=http://wiki.example&logintoken=$logintoken&" +
				annsForm,
			logout: "GET /api.php?action=query&meta=tokens&format=json | " +
				"POST /api.php action=logout&format=json&token=$csrftoken",
			page: "GET /api.php?action=query&meta=userinfo&format=json", marker: `"Ann"`,
			write: "GET /api.php?action=query&meta=tokens&type=createaccount&format=json",
		},
		{
			id: "postfixadmin", name: "PostfixAdmin 3.3.13", command: script("debian/postfixadmin.sh"),
			login:  "GET /login.php | POST /login.php token=$token&fUsername=ann@example.com&fPassword=correct-horse",
			logout: "GET /login.php", page: "GET /main.php", marker: "ann@example.com", user: "ann@example.com",
			write: "GET /list.php?table=admin",
		},
		{
			id: "simplesamlphp", name: "SimpleSAMLphp 1.19.7", command: script("debian/simplesamlphp.sh"),
			login:  saml + " | POST /module.php/core/loginuserpass.php AuthState=$AuthState&" + annsForm,
			logout: saml + "&logout", page: saml, marker: ">ann<", write: saml + "2", wantStale: stateLoggedIn,
		},
		{
			id: "lemonldap", name: "LemonLDAP::NG 2.16.1", command: script("debian/lemonldap.sh"), readOnly: true,
			login: "GET / | POST / token=$token&user=dwho&password=dwho", logout: "GET /?logout=1",
			marker: `trspan="connectedAs"`, user: "dwho", header: http.Header{"Accept": {"text/html"}},
		},
	}
}

func pythonStacks() []loginStack {
	return []loginStack{
		{
			id: "allauth", name: "Django 6.1.4, allauth 65.25.0", command: shared(python, "python/allauth"), user: "1",
			login: "POST /accounts/login/ login=ann&password=correct-horse", logout: "POST /accounts/logout/",
			write: changeRequest,
		},
		{
			id: "wagtail", name: "Wagtail 8.1.1", command: script("python/wagtail.sh"), user: "1",
			login:  "GET /admin/login/ | POST /admin/login/ csrfmiddlewaretoken=$csrfmiddlewaretoken&" + annsForm,
			logout: "GET /admin/ | POST /admin/logout/ csrfmiddlewaretoken=$CSRF_TOKEN",
			page:   "GET /admin/users/results/", marker: "/admin/users/edit/1/",
		},
		{
			id: "flask-login", name: "Flask-Login 0.6.3", command: shared(python, "python/flask-session"), inCI: true,
		},
		{
			id: "flask-security", name: "Flask-Security 5.9.4", command: script("python/with_flask_security.py"),
			login: "GET /login | POST /login csrf_token=$csrf_token&email=ann@example.com&password=correct-horse",
		},
		{
			id: "flask-appbuilder", name: "Flask-AppBuilder 5.3.1", command: script("python/with_appbuilder.py"),
			login: "GET /login/ | POST /login/ csrf_token=$csrf_token&" + annsForm, logout: "GET /logout/",
			marker: "Ann Example", user: "1",
		},
		{
			id: "aiohttp", name: "aiohttp-security 0.5.0", command: script("python/with_aiohttp.py"),
			write: changeRequest, wantStale: stateLoggedIn,
		},
		{
			id: "pyramid", name: "Pyramid 2.1", command: script("python/with_pyramid.py"),
			write: changeRequest, wantStale: stateLoggedIn,
		},
		{
			id: "fastapi-users", name: "FastAPI Users 15.0.5", command: script("python/with_fastapi.py"), readOnly: true,
			user: "1",
		},
	}
}

func otherStacks() []loginStack {
	return []loginStack{
		{id: "laravel", name: "Laravel 8.83.26", command: shared(laravel, "php/laravel"), inCI: true},
		{id: "symfony", name: "Symfony 5.4.53", command: script("debian/symfony.php"), write: changeRequest},
		{
			id: "devise", name: "Rails 6.1.7, Devise 4.8.1", command: script("debian/devise.rb"), sharedConnection: true,
			login:  "POST /users/sign_in user[email]=ann@example.com&user[password]=correct-horse",
			logout: "DELETE /users/sign_out", marker: "ann@example.com", user: "1",
		},
		{
			id: "catalyst", name: "Catalyst 5.90, Plugin::Authentication", command: script("debian/catalyst.pl"),
			write: changeRequest,
		},
		{
			id: "spring", name: "Spring Boot 4.2.1, form login", command: shared(java, "java/spring"),
			sharedConnection: true,
		},
		{
			id: "spring-oidc", name: "Spring Boot 4.2.1, OIDC login", command: script("spring/Oidc.java"),
			backend: script("node/provider.js"), sharedConnection: true, login: "GET /oauth2/authorization/idp",
		},
		{id: "sa-token", name: "Sa-Token 1.45.0", command: script("sa-token/SaToken.java"), readOnly: true},
		{id: "shiro", name: "Shiro 3.0.2, shiro-redis 3.3.1", command: script("shiro/Shiro.java")},
		{
			id: "express", name: "Express 5.3.0, Passport 0.7.0", command: shared(node, "node/express"), inCI: true,
			sharedConnection: true, write: changeRequest,
		},
		{
			id: "fastify", name: "Fastify 5.12.10, @fastify/passport 4.0.5", command: script("node/fastify.js"),
			sharedConnection: true, login: "POST /login?" + annsForm,
		},
		{
			id: "koa", name: "Koa 3.3.1, koa-passport 6.0.0", command: script("node/koa.js"),
			sharedConnection: true, login: "POST /login?" + annsForm, write: changeRequest,
		},
		{
			id: "adonis", name: "AdonisJS 7.5.2, auth 10.1.1", command: script("node/adonis.js"),
			sharedConnection: true, write: changeRequest,
		},
		{
			id: "better-auth", name: "better-auth 1.7.33", command: shared(node, "node/better-auth"), inCI: true,
			sharedConnection: true, header: http.Header{"Origin": {"http://shop.example"}},
			login:  `POST /api/auth/sign-in/email {"email":"ann@example.com","password":"correct-horse"}`,
			logout: "POST /api/auth/sign-out {}", write: `POST /api/auth/update-user {"name":"Ann"}`,
		},
	}
}

// shared starts an application that other tests also use.
func shared(command func(*testing.T, string) (*exec.Cmd, error), appDir string) launcher {
	return func(t *testing.T) (*exec.Cmd, error) { return command(t, appDir) }
}

// script starts a file of testdata/logins with the packages that scripts/test-applications has installed.
func script(file string) launcher {
	return func(*testing.T) (*exec.Cmd, error) {
		packages := testutil.ToolPath("applications", "logins", filepath.Dir(file))
		command := exec.Command("sh", "../run.sh", filepath.Base(file), packages)
		command.Dir = filepath.Join("testdata", "logins", filepath.Dir(file))
		return command, nil
	}
}
