package shop;

import java.io.IOException;
import java.net.InetSocketAddress;
import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import org.apache.shiro.web.env.EnvironmentLoaderListener;
import org.apache.shiro.web.servlet.ShiroFilter;
import org.eclipse.jetty.ee11.servlet.ServletContextHandler;
import org.eclipse.jetty.server.Server;

/** Shiro's login and logout filters in Jetty, configured by shiro.ini. */
public class Shiro extends HttpServlet {
  public static void main(String[] args) throws Exception {
    var server = new Server(new InetSocketAddress("127.0.0.1", Integer.parseInt(System.getenv("PORT"))));
    var context = new ServletContextHandler("/");
    context.addEventListener(new EnvironmentLoaderListener());
    context.addFilter(ShiroFilter.class, "/*", null);
    context.addServlet(Shiro.class, "/");
    server.setHandler(context);
    server.start();
  }

  @Override
  protected void service(HttpServletRequest request, HttpServletResponse response) throws IOException {
    response.getWriter().print('"' + request.getRemoteUser() + '"');
  }
}
