//go:build integration

package applications_test

import (
	"os/exec"
	"path/filepath"
	"testing"
)

func pythonClients() []client {
	return []client{
		{
			name: "Django 6.1.4 with its own cache backend, redis-py 8.2.1", dir: "python/django", command: python,
			breaks: map[property]string{sessionsAreListed: "Django's cache can be cleared, but not listed"},
		},
		{
			name: "Django 6.1.4, django-redis 7.0.0", dir: "python/django", variant: "django-redis",
			command: func(t *testing.T, appDir string) (*exec.Cmd, error) {
				command, err := python(t, appDir)
				if err == nil {
					command.Env = append(command.Env, "CACHE_BACKEND=django_redis.cache.RedisCache")
				}
				return command, err
			},
		},
		{
			name: "Flask-Session 0.8.0, redis-py 8.2.1", dir: "python/flask-session", command: python,
			advice: "at login: `app.session_interface.regenerate(session)`",
			breaks: neitherListNorClear(), breaksOverRedis: redisAcceptsStaleWrites(),
		},
		{
			name: "sessions by hand over redis-py 8.2.1", dir: "python/redis-py", command: python, userField: "user_id",
		},
	}
}

// python starts a directory's shop.py with the shared packages that scripts/ci-deps installed.
func python(_ *testing.T, appDir string) (*exec.Cmd, error) {
	packages, err := installed(filepath.Dir(appDir), "requirements.txt")
	if err != nil {
		return nil, err
	}
	command := exec.Command(filepath.Join(packages, "venv", "bin", "python"), "shop.py")
	command.Dir = filepath.Join("testdata", appDir)
	command.Env = append(command.Environ(), "PYTHONDONTWRITEBYTECODE=1") // keep the tree clean
	return command, nil
}
