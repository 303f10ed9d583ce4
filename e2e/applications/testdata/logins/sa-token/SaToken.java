package shop;

import cn.dev33.satoken.stp.StpUtil;
import java.util.Map;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;

/** Sa-Token with its default settings. */
@SpringBootApplication
@RestController
public class SaToken {
  public static void main(String[] args) {
    SpringApplication.run(SaToken.class, args);
  }

  @GetMapping("/")
  Map<String, String> page() {
    return Map.of("user", StpUtil.getLoginId(""));
  }

  @PostMapping("/login")
  void login(@RequestParam("user") String user) {
    StpUtil.login(user);
  }

  @PostMapping("/logout")
  void logout() {
    StpUtil.logout();
  }
}
