import kafka.Kafka;
import kafka.tools.StorageTool;

/**
 * Formats the storage of a Kafka node and then runs the node. Doing both in one JVM saves several seconds per trial.
 * The arguments are the cluster id and the path of the node's configuration.
 */
public final class Broker {
  public static void main(String[] args) {
    int status = StorageTool.execute(new String[] {"format", "--cluster-id=" + args[0], "-c", args[1]}, System.out);
    if (status != 0) System.exit(status);
    Kafka.main(new String[] {args[1]});
  }
}
