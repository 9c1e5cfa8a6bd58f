import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpSession;
import java.io.PrintStream;
import java.net.CookieManager;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.TreeSet;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.ApplicationRunner;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.EventListener;
import org.springframework.core.env.Environment;
import org.springframework.session.FindByIndexNameSessionRepository;
import org.springframework.session.events.SessionExpiredEvent;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;
import tools.jackson.databind.json.JsonMapper;

/** A web server that remembers in a visitor's session which pages it has seen. Spring Session stores the session. */
@RestController
@EnableAutoConfiguration
public class Sessions {
  private static final PrintStream ANSWERS = System.out;

  /** Only the indexed repository finds sessions by the name of their user, and tells when one has expired. */
  @Autowired(required = false)
  private FindByIndexNameSessionRepository<?> index;

  private final CountDownLatch expired = new CountDownLatch(1);

  public static void main(String[] args) {
    System.setOut(System.err); // Spring Boot's log goes there.
    SpringApplication.run(Sessions.class, args);
  }

  @GetMapping("/{page}")
  TreeSet<Integer> visit(@PathVariable("page") int page, HttpSession session) {
    TreeSet<Integer> seen = new TreeSet<>(List.of(page));
    if (session.getAttribute("seen") instanceof TreeSet<?> before) before.forEach(each -> seen.add((Integer) each));
    session.setAttribute("seen", seen);
    session.setAttribute(FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME, "ann");
    return seen;
  }

  /** A login gives the session a new id, so Spring Session renames its key. */
  @GetMapping("/login")
  boolean login(HttpServletRequest request) {
    String before = request.getSession().getId();
    return !request.changeSessionId().equals(before);
  }

  @GetMapping("/leave")
  void leave(HttpSession session) {
    session.setMaxInactiveInterval(1);
  }

  @EventListener
  void onExpiry(SessionExpiredEvent event) {
    expired.countDown();
  }

  @Bean
  ApplicationRunner visitor(Environment environment) {
    return arguments -> {
      String site = "http://127.0.0.1:" + environment.getProperty("local.server.port") + "/";
      HttpClient browser = HttpClient.newBuilder().cookieHandler(new CookieManager()).build();
      List<Object> answers = new ArrayList<>();
      Scanner input = new Scanner(System.in);
      ANSWERS.println("ready");
      input.nextLine();
      for (int page = 0; page < 3; page++) answers.add(load(browser, site + page));
      answers.add(load(browser, site + "login"));
      ANSWERS.println("half");
      input.nextLine();
      for (int page = 3; page < 10; page++) answers.add(load(browser, site + page));
      answers.add(load(browser, site + "login"));
      answers.add(load(browser, site + 10));
      if (index != null) {
        answers.add(index.findByPrincipalName("ann").size());
        load(browser, site + "leave");
        answers.add(expired.await(60, TimeUnit.SECONDS));
      }
      ANSWERS.println(JsonMapper.shared().writeValueAsString(answers));
      System.exit(0);
    };
  }

  /** Loads a page again if the server has just lost its node. */
  private static String load(HttpClient browser, String page) throws Exception {
    for (int attempt = 0; ; attempt++) {
      HttpResponse<String> response = browser.send(HttpRequest.newBuilder(URI.create(page)).build(), BodyHandlers.ofString());
      if (response.statusCode() == 200) return response.body();
      if (attempt == 20) throw new IllegalStateException(response.body());
    }
  }
}
