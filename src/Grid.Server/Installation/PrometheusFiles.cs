using System.Reflection;
using Grid.Client.Hosting;
using Grid.Server.Certificates;

namespace Grid.Server.Installation;

/// <summary>Generates a self-contained directory with which Prometheus scrapes a cluster and evaluates Grid's alerts.</summary>
internal static class PrometheusFiles
{
    public const string Configuration = "prometheus/prometheus.yml";

    private static readonly string[] Rules = ["grid.recording.yml", "grid.alerts.yml"];

    public static IEnumerable<GeneratedFile> Generate(ClusterDirectory cluster)
    {
        IEnumerable<string> targets = cluster.Silos
            .Where(static silo => silo.Ports.Http != 0)
            .Select(silo => $"\"{new HostPort(cluster.Runner == SiloRunner.Compose ? "127.0.0.1" : silo.Host, silo.Ports.Http)}\"");
        string configuration = $"""
            # 'grid cluster' regenerates this directory. It holds no secret.
            global:
              scrape_interval: 15s
              evaluation_interval: 15s

            rule_files: [{string.Join(", ", Rules)}]

            scrape_configs:
              # The rules and the dashboard depend on the job names.
              - job_name: grid
                scheme: https
                tls_config:
                  ca_file: ca.crt
                  server_name: {CertificateDirectory.SiloName}
                file_sd_configs:
                  - files: [silos.yml]
              - job_name: grid-backup
                file_sd_configs:
                  - files: [backup.yml]
            """;
        yield return new GeneratedFile(Configuration, configuration, NewFiles.Public);
        yield return Named("silos.yml", $"- targets: [{string.Join(", ", targets)}]");
        yield return Named("backup.yml", cluster.Manifest.Backup is { } backup
            ? $"- targets: [\"{new HostPort(backup.Host ?? "127.0.0.1", backup.MetricsPort)}\"]"
            : "[]");
        yield return Named("ca.crt", File.ReadAllText(cluster.PathOf(ClusterFiles.Administrator, "ca.crt")));
        foreach (string rules in Rules)
        {
            using StreamReader resource = new(Assembly.GetExecutingAssembly().GetManifestResourceStream(rules)!);
            yield return Named(rules, resource.ReadToEnd());
        }
    }

    private static GeneratedFile Named(string name, string text) => new($"prometheus/{name}", text, NewFiles.Public);
}
