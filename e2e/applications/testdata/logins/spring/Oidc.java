package shop;

import java.security.Principal;
import java.util.Map;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** Spring Security's OpenID Connect login over Spring Session. */
@SpringBootApplication
@RestController
public class Oidc {
  public static void main(String[] args) {
    SpringApplication.run(Oidc.class, args);
  }

  @Bean
  SecurityFilterChain security(HttpSecurity http) throws Exception {
    return http
        .csrf(csrf -> csrf.disable()) // this example has no forms
        .oauth2Login(login -> login.defaultSuccessUrl("/", true))
        .logout(logout -> logout.logoutSuccessUrl("/"))
        .build();
  }

  @GetMapping("/")
  Map<String, String> page(Principal user) {
    return Map.of("user", user == null ? "" : user.getName());
  }
}
