import javax.security.auth.callback.Callback;
import javax.security.auth.callback.UnsupportedCallbackException;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerExtensionsValidatorCallback;
import org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler;

/** Makes a broker accept unsigned tokens, but only with the extension logicalCluster=lkc-1. It prints each verdict. */
public class ExtensionValidator extends OAuthBearerUnsecuredValidatorCallbackHandler {
  @Override
  public void handle(Callback[] callbacks) throws UnsupportedCallbackException {
    if (!(callbacks[0] instanceof OAuthBearerExtensionsValidatorCallback login)) {
      super.handle(callbacks);
    } else if ("lkc-1".equals(login.inputExtensions().map().get("logicalCluster"))) {
      login.valid("logicalCluster");
      System.out.println("validator accepts " + login.token().principalName() + " " + login.token().scope());
    } else {
      login.error("logicalCluster", "unknown cluster");
      System.out.println("validator refuses " + login.token().principalName());
    }
  }
}
