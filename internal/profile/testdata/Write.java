import java.io.ByteArrayOutputStream;
import java.io.ObjectOutputStream;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.core.authority.SimpleGrantedAuthority;
import org.springframework.security.core.context.SecurityContextImpl;
import org.springframework.security.core.userdetails.User;
import org.springframework.security.oauth2.client.authentication.OAuth2AuthenticationToken;
import org.springframework.security.oauth2.core.oidc.OidcIdToken;
import org.springframework.security.oauth2.core.oidc.user.DefaultOidcUser;

/** Prints what Spring Session stores, one a line as the others here. Needs spring-security-oauth2-client 7.2.0 and what it depends on. */
public class Write {
    public static void main(String[] arguments) throws Exception {
        var roles = List.of(new SimpleGrantedAuthority("ROLE_USER"));
        var user = new User("ann", "{noop}secret", roles);
        var token = UsernamePasswordAuthenticationToken.authenticated(user, null, roles);
        show("java-security-context", "authentication.principal=ann", new SecurityContextImpl(token));
        var claims = Map.<String, Object>of("sub", "42", "iss", new java.net.URL("https://id.test"), "iat", java.time.Instant.EPOCH);
        var oidc = new DefaultOidcUser(roles, new OidcIdToken("token", null, null, claims));
        show("java-oidc", "authentication.principal.attributes", new SecurityContextImpl(new OAuth2AuthenticationToken(oidc, roles, "id")));
        show("java-unauthenticated", "authentication.principal=ann", new SecurityContextImpl(UsernamePasswordAuthenticationToken.unauthenticated("ann", null)));
        show("java-zero", ".=", 0);
        show("java-custom", "0.user", new Custom());
    }

    /** Does not write its declared field. */
    static class Custom implements java.io.Serializable {
        String omitted;

        private void writeObject(ObjectOutputStream out) throws java.io.IOException {
            out.writeShort(7);
            out.writeObject(new java.util.concurrent.ConcurrentHashMap<>(Map.of("user", 42L)));
        }
    }

    static void show(String name, String path, Object value) throws Exception {
        var bytes = new ByteArrayOutputStream();
        try (var out = new ObjectOutputStream(bytes)) {
            out.writeObject(value);
        }
        System.out.println(name + " " + path + " " + HexFormat.of().formatHex(bytes.toByteArray()));
    }
}
