package shop;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpSession;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.context.event.ApplicationReadyEvent;
import org.springframework.cache.annotation.CacheEvict;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.EventListener;
import org.springframework.data.redis.cache.RedisCacheManager;
import org.springframework.data.redis.cache.RedisCacheWriter;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.core.context.SecurityContext;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.session.FindByIndexNameSessionRepository;
import org.springframework.session.events.SessionDestroyedEvent;
import org.springframework.session.security.SpringSessionBackedSessionRegistry;
import org.springframework.web.bind.annotation.*;

/** An application whose indexed sessions, session events and cache share one Redis URL. */
@SpringBootApplication
@EnableCaching
public class Shop {
  public static void main(String[] args) {
    SpringApplication.run(Shop.class, args);
  }

  @EventListener(ApplicationReadyEvent.class)
  void ready() {
    System.out.println("ready");
  }

  @Bean
  SecurityFilterChain security(HttpSecurity http, FindByIndexNameSessionRepository<?> sessions) throws Exception {
    return http
        .csrf(csrf -> csrf.disable()) // this example has no forms
        .authorizeHttpRequests(requests -> requests.anyRequest().permitAll())
        .authenticationManager(who -> UsernamePasswordAuthenticationToken.authenticated(who.getName(), null, List.of()))
        .formLogin(form -> form.usernameParameter("user").defaultSuccessUrl("/", true)
            .failureHandler((request, response, error) -> response.setStatus(401)))
        .logout(logout -> logout.logoutSuccessUrl("/"))
        .sessionManagement(management -> management.maximumSessions(2).maxSessionsPreventsLogin(true)
            .sessionRegistry(new SpringSessionBackedSessionRegistry<>(sessions)))
        .build();
  }

  /** By default the cache writes in the background, so the next request could overtake a write. */
  @Bean
  RedisCacheManager caches(RedisConnectionFactory redis) {
    return RedisCacheManager.builder(RedisCacheWriter.create(redis, writer -> writer.immediateWrites())).build();
  }

  @RestController
  public static class Routes {
    @Autowired FindByIndexNameSessionRepository<?> sessions;
    final List<String> events = new CopyOnWriteArrayList<>();

    @EventListener
    public void destroyed(SessionDestroyedEvent event) {
      SecurityContext context = event.getSession().getAttribute("SPRING_SECURITY_CONTEXT");
      events.add(event.getClass().getSimpleName() + " " + context.getAuthentication().getName());
    }

    @GetMapping("/")
    public Map<String, String> page(HttpServletRequest request) {
      return Collections.singletonMap("user", request.getRemoteUser());
    }

    @PostMapping("/timeout")
    public String timeout(HttpSession session, @RequestParam int seconds) {
      session.setMaxInactiveInterval(seconds);
      return "ok";
    }

    @GetMapping("/events")
    public String events() {
      return String.join(", ", events);
    }

    @GetMapping("/sessions/{user}")
    public int sessions(@PathVariable String user) {
      return sessions.findByPrincipalName(user).size();
    }

    @GetMapping("/cache/{key}")
    @Cacheable(cacheNames = "prices", key = "#key")
    public String price(@PathVariable String key, @RequestParam String value) {
      return value;
    }

    @DeleteMapping("/cache/{key}")
    @CacheEvict(cacheNames = "prices", key = "#key")
    public void evict(@PathVariable String key) {}

    @DeleteMapping("/cache")
    @CacheEvict(cacheNames = "prices", allEntries = true)
    public void evictAll() {}
  }
}
