# The portal as an OpenID provider, with one client and one user in users.db. It keeps its files in HOME.
use strict;
use warnings;
use DBI;
use JSON;
use Lemonldap::NG::Portal::Main;

my $home  = $ENV{HOME};
my $users = "dbi:SQLite:dbname=$home/users.db";
my $db    = DBI->connect($users, '', '', { RaiseError => 1 });
$db->do('CREATE TABLE users (uid TEXT, password TEXT, mail TEXT)');
$db->do(q{INSERT INTO users VALUES ('ann', ?, 'ann@example.org')}, undef, $ENV{PASSWORD});

mkdir "$home/$_" for qw(sessions locks);
my $files = {
    Directory      => "$home/sessions",
    LockDirectory  => "$home/locks",
    generateModule => 'Lemonldap::NG::Common::Apache::Session::Generate::SHA256',
};
my %config = (
    cfgNum => 1, cfgDate => 1, key => 'only-for-tests', portal => "$ENV{ORIGIN}/", domain => '127.0.0.1',
    securedCookie => 0, locationRules => { '127.0.0.1' => { default => 'accept' } }, whatToTrace => 'uid',
    globalStorage     => 'Apache::Session::File', globalStorageOptions     => $files,
    persistentStorage => 'Apache::Session::File', persistentStorageOptions => $files,
    localSessionStorage => '', handlerInternalCache => -1, tokenUseGlobalStorage => 1,

    authentication => 'DBI', userDB => 'Same', dbiAuthChain => $users, dbiAuthTable => 'users',
    dbiAuthLoginCol => 'uid', dbiAuthPasswordCol => 'password', dbiAuthPasswordHash => '',
    exportedVars => { uid => 'uid', mail => 'mail' },

    issuerDBOpenIDConnectActivation => 1, oidcServiceKeyIdSig => 'key',
    oidcServicePrivateKeySig => $ENV{PRIVATE_KEY}, oidcServicePublicKeySig => $ENV{PUBLIC_KEY},
    oidcRPMetaDataExportedVars => { hydrastore => { preferred_username => 'uid', email => 'mail' } },
    oidcRPMetaDataOptions      => { hydrastore => {
        oidcRPMetaDataOptionsClientID               => $ENV{CLIENT_ID},
        oidcRPMetaDataOptionsClientSecret           => $ENV{CLIENT_SECRET},
        oidcRPMetaDataOptionsRedirectUris           => $ENV{REDIRECT_URIS},
        oidcRPMetaDataOptionsPostLogoutRedirectUris => $ENV{LOGOUT_URI},
        oidcRPMetaDataOptionsIDTokenSignAlg         => 'RS256',
        oidcRPMetaDataOptionsRefreshToken           => 1,
        oidcRPMetaDataOptionsBypassConsent          => 1,
    } },
);
open my $file, '>', "$home/lmConf-1.json" or die $!;
print {$file} encode_json(\%config);
close $file or die $!;

my $portal = Lemonldap::NG::Portal::Main->run({
    configStorage => { type => 'File', dirName => $home, confFile => '/dev/null' },
    logger        => 'Lemonldap::NG::Common::Logger::Std', logLevel => 'warn',
    templateDir   => '/usr/share/lemonldap-ng/portal/templates', staticPrefix => '/static', languages => 'en',
});

# The portal always gives its cookie a domain, which is invalid for an IP address.
sub {
    my $response = $portal->(@_);
    s/; domain=[^;]*// for @{ $response->[1] };
    return $response;
};
