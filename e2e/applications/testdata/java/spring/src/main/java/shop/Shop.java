package shop;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpSession;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.context.event.ApplicationReadyEvent;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.EventListener;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;

@SpringBootApplication
@RestController
public class Shop {
  public static void main(String[] args) {
    SpringApplication.run(Shop.class, args);
  }

  @EventListener(ApplicationReadyEvent.class)
  void ready() {
    System.out.println("ready");
  }

  /** Spring Security gives the session a new id at login, and ends it at logout. */
  @Bean
  SecurityFilterChain security(HttpSecurity http) throws Exception {
    return http
        .csrf(csrf -> csrf.disable()) // this example has no forms
        .authorizeHttpRequests(requests -> requests.anyRequest().permitAll())
        // A real application looks at the password here.
        .authenticationManager(who -> UsernamePasswordAuthenticationToken.authenticated(who.getName(), null, List.of()))
        .formLogin(form -> form.usernameParameter("user").defaultSuccessUrl("/", true))
        .logout(logout -> logout.logoutSuccessUrl("/"))
        .build();
  }

  @GetMapping("/")
  Map<String, Object> page(HttpServletRequest request) {
    HttpSession session = request.getSession(false);
    Object n = session == null ? null : session.getAttribute("n");
    Map<String, Object> page = new HashMap<>();
    page.put("user", request.getRemoteUser());
    page.put("n", n == null ? 0 : n);
    return page;
  }

  @PostMapping("/change")
  Map<String, Object> change(HttpServletRequest request) {
    HttpSession session = request.getSession();
    Object n = session.getAttribute("n");
    session.setAttribute("n", n == null ? 1 : (int) n + 1);
    return page(request);
  }

  @PostMapping("/slow")
  Map<String, Object> slow(HttpServletRequest request, @RequestParam String file)
      throws IOException, InterruptedException {
    request.getSession();
    Files.createFile(Path.of(file + ".loaded"));
    for (int i = 0; i < 2000 && !Files.exists(Path.of(file)); i++) {
      Thread.sleep(5);
    }
    return change(request);
  }
}
