# The site that "wagtail start" generates, with sliding sessions in Django's Redis cache.
cd "$TMPDIR"
wagtail start shop .
cat >shop/settings/local.py <<END
CACHES = {"default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": "$REDIS_URL"}}
SESSION_ENGINE = "django.contrib.sessions.backends.cache"
SESSION_SAVE_EVERY_REQUEST = True
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
END
python manage.py migrate --verbosity 0
DJANGO_SUPERUSER_PASSWORD=correct-horse python manage.py createsuperuser --no-input --username ann --email ann@example.com
exec python manage.py runserver --noreload "127.0.0.1:$PORT"
