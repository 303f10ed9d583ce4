package compress

// dictionary is the text that frameworks write into every session: class descriptors, field names and syntax. It has no
// data of any user. The output of internal/profile/testdata's programs shows most of it in context.
//
// The dictionary is part of the log format, and must stay below 64 KiB.
const dictionary = nodeJS + python + ruby + laravel + symfony + springOIDC + springSession + springFormLogin

const nodeJS = `{"cookie":{"expires":"","originalMaxAge":null,"originalExpires":"","sameSite":null,"secure":false,` +
	`"path":"/","httpOnly":true,"domain":null},"passport":` +
	`{"cookie":{"originalMaxAge":null,"expires":"000Z","secure":true,"httpOnly":true,"path":"/","sameSite":"lax"},` +
	`Z","httpOnly":true,"path":"/"},"passport":{"user":` +
	`{"session":{"id":"","ipAddress":"","userAgent":"","expiresAt":"","userId":"","token":"","createdAt":"",` +
	`"updatedAt":""},"user":{"name":"","email":"","emailVerified":false,"image":null,"createdAt":"`

const python = "\x8c\x0a_permanent\x94\x88\x8c\x08_user_id\x94\x8c\x06_fresh\x94\x88\x8c\x03_id\x94\x8c\x80" +
	"\x8c\x0d_auth_user_id\x94\x8c\x94\x8c\x12_auth_user_backend\x94\x8c)django.contrib.auth.backends.ModelBackend" +
	"\x94\x8c\x0f_auth_user_hash\x94\x8c@"

const ruby = "\x04\x08o: ActiveSupport::Cache::Entry\x09:\x0b@value{I\"\x19warden.user.user.key\x06:\x06ET[\x07[\x06i" +
	"I\"\x1dwarden.user.user.session\x06;\x00T{\x06I\"\x14last_request_at\x06;\x00Tl+\x07I\"\x10_csrf_token\x06;\x00F" +
	":\x0d@version0:\x10@created_atf:\x10@expires_inf"

// The suffix of login_web is the SHA-1 of the name of Laravel's guard class.
const laravel = `:{s:6:"_token";s:40:"";s:9:"_previous";a:1:{s:3:"url";s:"https://` +
	`";}s:6:"_flash";a:2:{s:3:"old";a:0:{}s:3:"new";a:0:{}}` +
	`s:50:"login_web_59ba36addc2b2f9401580f014c7f58ea4e30989d";i:s:17:"password_hash_web";s:60:"$2y$12$`

const (
	symfonyCore = `Symfony\Component\Security\Core\`
	// PHP prefixes a private property with its class. App\Entity\User is the class that Symfony's generator creates.
	entityUser   = "\x00App\\Entity\\User\x00"
	inMemoryUser = "\x00" + symfonyCore + "User\\InMemoryUser\x00"
	legacyUser   = "\x00" + symfonyCore + "User\\User\x00" // the parent of InMemoryUser in Symfony 5

	symfony = `O:68:"` + symfonyCore + `Authentication\Token\RememberMeToken":3:{i:0;s:` +
		`O:75:"Symfony\Component\Security\Http\Authenticator\Token\PostAuthenticationToken":2:{i:0;s:4:"main";i:1;a:5:` +
		`{i:0;O:15:"App\Entity\User":4:{s:19:"` + entityUser + `id";i:;s:22:"` + entityUser + `email";s:";s:22:"` +
		entityUser + `roles";a:0:{}s:25:"` + entityUser + `password";s:60:"$2y$13$` + inMemoryUser +
		`_sf2_attributes|a:3:{s:18:"_csrf/authenticate";s:43:"s:26:"_security.main.target_path";` +
		`s:23:"_security.last_username";s:";s:14:"_security_main";s:` +
		`"O:74:"` + symfonyCore + `Authentication\Token\UsernamePasswordToken":3:{i:0;N;i:1;s:4:"main";i:2;a:5:` +
		`{i:0;O:49:"` + symfonyCore + `User\InMemoryUser":8:{s:51:"` + legacyUser + `username";s:";s:51:"` +
		legacyUser + `password";s:60:"$2y$13$";s:50:"` + legacyUser + `enabled";b:1;s:60:"` +
		legacyUser + `accountNonExpired";b:1;s:64:"` + legacyUser + `credentialsNonExpired";b:1;s:59:"` +
		legacyUser + `accountNonLocked";b:1;s:48:"` + legacyUser + `roles";a:1:{i:0;s:9:"ROLE_USER";}s:54:"` +
		legacyUser + `extraFields";a:0:{}` +
		`}i:1;b:1;i:2;N;i:3;a:0:{}i:4;a:1:{i:0;s:9:"ROLE_USER";}}}";}_sf2_meta|a:3:{s:1:"u";i:;s:1:"c";i:;s:1:"l";i:0;}` +
		`_symfony_flashes|a:0:{}`
)

// Java's serialized forms of Long and Integer, up to the value.
const (
	javaNumber  = "\x00\x05valuexr\x00\x10java.lang.Number\x86\xac\x95\x1d\x0b\x94\xe0\x8b\x02\x00\x00xp\x00\x00"
	javaLong    = "\xac\xed\x00\x05sr\x00\x0ejava.lang.Long;\x8b\xe4\x90\xcc\x8f#\xdf\x02\x00\x01J" + javaNumber
	javaInteger = "\xac\xed\x00\x05sr\x00\x11java.lang.Integer\x12\xe2\xa0\xa4\xf7\x81\x878\x02\x00\x01I" + javaNumber
)

// The fields of Spring Session's hash, with the length bytes of a stored hash.
const springSession = "\x0ccreationTimeR" + javaLong + "\x10lastAccessedTimeR" + javaLong +
	"\x13maxInactiveIntervalQ" + javaInteger + "#sessionAttr:SPRING_SECURITY_CONTEXT" +
	"sessionAttr:org.springframework.security.web.csrf.HttpSessionCsrfTokenRepository.CSRF_TOKEN"

// The class descriptors of Spring Security 7's SecurityContext after a form login.
const springFormLogin = "\xac\xed\x00\x05" +
	"sr\x00=org.springframework.security.core.context.SecurityContextImpl\x00\x00\x00\x00\x00\x00\x02l\x02\x00" +
	"\x01L\x00\x0eauthenticationt\x002Lorg/springframework/security/core/Authentication;xp" +
	"sr\x00Oorg.springframework.security.authentication.UsernamePasswordAuthenticationToken\x00\x00\x00\x00\x00" +
	"\x00\x02l\x02\x00\x02L\x00\x0bcredentialst\x00\x12Ljava/lang/Object;L\x00\x09principalq\x00~\x00\x04" +
	"xr\x00Gorg.springframework.security.authentication.AbstractAuthenticationToken\xd3\xaa(~nGd\x0e\x02\x00\x03Z" +
	"\x00\x0dauthenticatedL\x00\x0bauthoritiest\x00\x16Ljava/util/Collection;L\x00\x07detailsq\x00~\x00\x04xp\x01" +
	"sr\x00&java.util.Collections$UnmodifiableList\xfc\x0f%1\xb5\xec\x8e\x10\x02\x00\x01L\x00\x04listt\x00\x10" +
	"Ljava/util/List;" +
	"xr\x00,java.util.Collections$UnmodifiableCollection\x19B\x00\x80\xcb^\xf7\x1e\x02\x00\x01L\x00\x01cq\x00~" +
	"\x00\x06xp" +
	"sr\x00\x13java.util.ArrayListx\x81\xd2\x1d\x99\xc7a\x9d\x03\x00\x01I\x00\x04sizexp\x00\x00\x00\x02w\x04\x00" +
	"\x00\x00\x02" +
	"sr\x00Borg.springframework.security.core.authority.SimpleGrantedAuthority\x00\x00\x00\x00\x00\x00\x02l\x02" +
	"\x00\x01L\x00\x04rolet\x00\x12Ljava/lang/String;xpt\x00\x09ROLE_USER" +
	"sr\x00Borg.springframework.security.core.authority.FactorGrantedAuthority\x1b\xba[\xe8\xbc\x9c\x1c\x10\x02" +
	"\x00\x02L\x00\x09authorityq\x00~\x00\x0fL\x00\x08issuedAtt\x00\x13Ljava/time/Instant;xpt\x00\x0f" +
	"FACTOR_PASSWORD" +
	"sr\x00\x0djava.time.Ser\x95]\x84\xba\x1b\x22H\xb2\x0c\x00\x00xpw\x0d\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00" +
	"\x00\x00\x00xxq\x00~\x00\x0d" +
	"sr\x00Horg.springframework.security.web.authentication.WebAuthenticationDetails\x00\x00\x00\x00\x00\x00\x02l" +
	"\x02\x00\x02L\x00\x0dremoteAddressq\x00~\x00\x0fL\x00\x09sessionIdq\x00~\x00\x0fxpt\x00p" +
	"sr\x002org.springframework.security.core.userdetails.User\x00\x00\x00\x00\x00\x00\x02l\x02\x00\x07Z\x00\x11" +
	"accountNonExpiredZ\x00\x10accountNonLockedZ\x00\x15credentialsNonExpiredZ\x00\x07enabledL\x00\x0b" +
	"authoritiest\x00\x0fLjava/util/Set;L\x00\x08passwordq\x00~\x00\x0fL\x00\x08usernameq\x00~\x00\x0fxp\x01\x01" +
	"\x01\x01" +
	"sr\x00%java.util.Collections$UnmodifiableSet\x80\x1d\x92\xd1\x8f\x9b\x80U\x02\x00\x00xq\x00~\x00\x0a" +
	"sr\x00\x11java.util.TreeSet\xdd\x98P\x93\x95\xed\x87[\x03\x00\x00xp" +
	"sr\x00Forg.springframework.security.core.userdetails.User$AuthorityComparator\x00\x00\x00\x00\x00\x00\x02l" +
	"\x02\x00\x00xpw\x04\x00\x00\x00\x01q\x00~\x00\x10xpt\x00"

// The further class descriptors after an OpenID Connect login.
const springOIDC = "" +
	"sr\x00Sorg.springframework.security.oauth2.client.authentication.OAuth2AuthenticationToken\x00\x00\x00\x00" +
	"\x00\x00\x02l\x02\x00\x02L\x00\x1eauthorizedClientRegistrationIdt\x00\x12Ljava/lang/String;L\x00\x09" +
	"principalt\x00:Lorg/springframework/security/oauth2/core/user/OAuth2User;" +
	"sr\x00Borg.springframework.security.oauth2.core.oidc.user.DefaultOidcUser\xde\xfd\xfa\xdc\xafhI\xfe\x02\x00" +
	"\x02L\x00\x07idTokent\x00;Lorg/springframework/security/oauth2/core/oidc/OidcIdToken;L\x00\x08userInfot\x00<" +
	"Lorg/springframework/security/oauth2/core/oidc/OidcUserInfo;" +
	"xr\x00?org.springframework.security.oauth2.core.user.DefaultOAuth2User\x00\x00\x00\x00\x00\x00\x02l\x02\x00" +
	"\x03L\x00\x0aattributest\x00\x0fLjava/util/Map;L\x00\x0bauthoritiest\x00\x0fLjava/util/Set;L\x00\x10" +
	"nameAttributeKeyq\x00~\x00\x04xp" +
	"sr\x00%java.util.Collections$UnmodifiableMap\xf1\xa5\xa8\xfet\xf5\x07B\x02\x00\x01L\x00\x01mq\x00~\x00\x18xp" +
	"sr\x00\x17java.util.LinkedHashMap4\xc0N\x5c\x10l\xc0\xfb\x02\x00\x01Z\x00\x0baccessOrder" +
	"xr\x00\x11java.util.HashMap\x05\x07\xda\xc1\xc3\x16`\xd1\x03\x00\x02F\x00\x0aloadFactorI\x00\x09thresholdxp" +
	"sr\x00\x0cjava.net.URL\x96%76\x1a\xfc\xe4r\x03\x00\x07I\x00\x08hashCodeI\x00\x04portL\x00\x09authorityq\x00~" +
	"\x00\x04L\x00\x04fileq\x00~\x00\x04L\x00\x04hostq\x00~\x00\x04L\x00\x08protocolq\x00~\x00\x04L\x00\x03refq" +
	"\x00~\x00\x04xp\xff\xff\xff\xff\xff\xff\xff\xff" +
	"sr\x00\x17java.util.LinkedHashSet\xd8l\xd7Z\x95\xdd*\x1e\x02\x00\x00" +
	"xr\x00\x11java.util.HashSet\xbaD\x85\x95\x96\xb8\xb74\x03\x00\x00xp" +
	"sr\x009org.springframework.security.oauth2.core.oidc.OidcIdToken\xe6tecRh\x1b\xac\x02\x00\x01L\x00\x06" +
	"claimsq\x00~\x00\x18" +
	"xr\x00<org.springframework.security.oauth2.core.AbstractOAuth2Token\x00\x00\x00\x00\x00\x00\x02l\x02\x00\x03" +
	"L\x00\x09expiresAtt\x00\x13Ljava/time/Instant;L\x00\x08issuedAtq\x00~\x002L\x00\x0atokenValueq\x00~\x00\x04" +
	"xp"
