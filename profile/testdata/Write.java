import java.io.ByteArrayOutputStream;
import java.io.ObjectOutputStream;
import java.util.HexFormat;
import java.util.List;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.core.authority.SimpleGrantedAuthority;
import org.springframework.security.core.context.SecurityContextImpl;
import org.springframework.security.core.userdetails.User;

/** Prints what Spring Session stores, one a line as the others here. Needs spring-security-core 6.4.2 and what it depends on. */
public class Write {
    public static void main(String[] arguments) throws Exception {
        var roles = List.of(new SimpleGrantedAuthority("ROLE_USER"));
        var user = new User("ann", "{noop}secret", roles);
        var token = UsernamePasswordAuthenticationToken.authenticated(user, null, roles);
        show("java-security-context", "authentication.principal=ann", new SecurityContextImpl(token));
        show("java-long", "-=", 1797560333044L);
    }

    static void show(String name, String path, Object value) throws Exception {
        var bytes = new ByteArrayOutputStream();
        try (var out = new ObjectOutputStream(bytes)) {
            out.writeObject(value);
        }
        System.out.println(name + " " + path + " " + HexFormat.of().formatHex(bytes.toByteArray()));
    }
}
