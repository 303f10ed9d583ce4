"""An OpenID provider with one client and one user. POST /disable deactivates the user."""

import os

import django
from django.conf import settings

FORM = '<form method="post" action="%s">{%% csrf_token %%}{{ form }}</form>'
TEMPLATES = {"registration/login.html": FORM % "", "account.html": FORM % "/logout"}

settings.configure(
    SECRET_KEY="only-for-tests",
    ALLOWED_HOSTS=["127.0.0.1"],
    ROOT_URLCONF=__name__,
    STATIC_URL="/static/",
    LOGIN_URL="/login",
    LOGOUT_REDIRECT_URL="/login",
    PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],  # the cheapest, for tests only
    DATABASES={
        "default": {
            "ENGINE": "django.db.backends.sqlite3",
            "NAME": "provider.db",
            "OPTIONS": {"transaction_mode": "IMMEDIATE", "timeout": 60},
        }
    },
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes", "django.contrib.sessions", "oauth2_provider"],
    MIDDLEWARE=[
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.middleware.csrf.CsrfViewMiddleware",
        "django.contrib.auth.middleware.AuthenticationMiddleware",
    ],
    TEMPLATES=[
        {
            "BACKEND": "django.template.backends.django.DjangoTemplates",
            "OPTIONS": {
                "loaders": [
                    ("django.template.loaders.locmem.Loader", TEMPLATES),
                    "django.template.loaders.app_directories.Loader",
                ]
            },
        }
    ],
    OAUTH2_PROVIDER={
        "OIDC_ENABLED": True,
        "OIDC_RSA_PRIVATE_KEY": os.environ["PRIVATE_KEY"],
        "OIDC_RP_INITIATED_LOGOUT_ENABLED": True,
        "OAUTH2_VALIDATOR_CLASS": f"{__name__}.Validator",
        "SCOPES": {"openid": "Log in", "profile": "Name", "email": "Address"},
    },
)
django.setup()

from django.contrib.auth.models import User
from django.contrib.auth.views import LoginView, LogoutView
from django.core.management import call_command
from django.http import HttpResponse
from django.urls import include, path
from django.views.decorators.csrf import csrf_exempt
from django.views.generic import TemplateView
from oauth2_provider.models import Application
from oauth2_provider.oauth2_validators import OAuth2Validator


class Validator(OAuth2Validator):
    def get_additional_claims(self, request):
        return {"preferred_username": request.user.username, "email": request.user.email, "email_verified": True}


@csrf_exempt
def disable(request):
    User.objects.update(is_active=False)
    return HttpResponse()


urlpatterns = [
    path("login", LoginView.as_view()),
    path("logout", LogoutView.as_view()),
    path("account", TemplateView.as_view(template_name="account.html")),
    path("disable", disable),
    path("o/", include("oauth2_provider.urls")),
]

call_command("migrate", verbosity=0, skip_checks=True)
User.objects.create_user("ann", "ann@example.org", os.environ["PASSWORD"])
Application.objects.create(
    client_id=os.environ["CLIENT_ID"],
    client_secret=os.environ["CLIENT_SECRET"],
    client_type=Application.CLIENT_CONFIDENTIAL,
    authorization_grant_type=Application.GRANT_AUTHORIZATION_CODE,
    algorithm=Application.RS256_ALGORITHM,
    redirect_uris=os.environ["REDIRECT_URIS"],
    post_logout_redirect_uris=os.environ["LOGOUT_URI"],
)
call_command("runserver", "127.0.0.1:" + os.environ["PORT"], use_reloader=False, skip_checks=True)
