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
			name: "Django 5.2.20 with its own cache backend, redis-py 8.2.1", folder: "python/django", command: python,
			breaks: map[promise]string{sessionsAreListed: "Django's cache can be cleared, but not listed"},
		},
		{
			name: "Django 5.2.20, django-redis 7.0.0", folder: "python/django", variant: "django-redis",
			command: func(t *testing.T, folder string) (*exec.Cmd, error) {
				command, err := python(t, folder)
				if err == nil {
					command.Env = append(command.Env, "CACHE_BACKEND=django_redis.cache.RedisCache")
				}
				return command, err
			},
		},
		{
			name: "Flask-Session 0.8.0, redis-py 8.2.1", folder: "python/flask-session", command: python,
			advice: "at the log-in: `app.session_interface.regenerate(session)`",
			breaks: neitherListNorClear(), breaksOverRedis: redisStoresLateSaves(),
		},
		{
			name: "sessions by hand over redis-py 8.2.1", folder: "python/redis-py", command: python, userField: "user_id",
		},
	}
}

// python starts shop.py of a folder with the packages that scripts/ci-deps has installed for all of them.
func python(_ *testing.T, folder string) (*exec.Cmd, error) {
	packages, err := installed(filepath.Dir(folder), "requirements.txt")
	if err != nil {
		return nil, err
	}
	command := exec.Command(filepath.Join(packages, "venv", "bin", "python"), "shop.py")
	command.Dir = filepath.Join("testdata", folder)
	command.Env = append(command.Environ(), "PYTHONDONTWRITEBYTECODE=1") // nothing new in the tree
	return command, nil
}
