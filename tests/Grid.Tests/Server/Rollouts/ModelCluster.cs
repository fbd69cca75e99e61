using System.Net;
using System.Security.Cryptography.X509Certificates;
using Grid.Client.Contracts.Operator;
using Grid.Server;
using Grid.Server.Installation;
using Grid.Server.Installation.Hosts;
using Grid.Server.Installation.Rollouts;
using Microsoft.Extensions.Time.Testing;
using Xunit;
using SiloStatus = Grid.Client.Contracts.Operator.SiloStatus;

namespace Grid.Tests.Server.Rollouts;

/// <summary>
/// The hosts of a real <c>grid init</c> directory, in virtual time. A started silo joins late and syncs later still, and the model asserts
/// that no silo stops while another is out of sync.
/// </summary>
internal sealed class ModelCluster : IClusterControl
{
    /// <summary>A silo whose settings contain this text passes the validation, but exits.</summary>
    public const string Fatal = "fatal";

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("grid-rollout-");

    public ModelCluster()
    {
        string[] hosts = ["host1", "host2", "host3"];
        ClusterFiles.Write(ClusterPlan.Create(hosts, SiloRunner.Systemd, new ClusterPorts(11111, 30000, 8080), Resolve), Root);
        foreach (PlannedSilo silo in ClusterDirectory.ReadSilos(Root))
            HostOf(silo).Install();
        Time.Advance(TimeSpan.FromMinutes(1));
    }

    public FakeTimeProvider Time { get; } = new(DateTimeOffset.UtcNow);

    public string Root => _home.FullName;

    public SortedDictionary<string, ModelHost> Hosts { get; } = [];

    /// <summary>The number of changes to hosts after which the command is killed.</summary>
    public int ChangesLeft { get; set; } = int.MaxValue;

    /// <summary>The host that fails its checks, or null.</summary>
    public string? UnsuitableHost { get; set; }

    public int[] Restarts => [.. Hosts.Values.Select(static host => host.Generation - 1)];

    public static IPAddress? Resolve(string host) => IPAddress.Parse($"192.0.2.{host[^1]}");

    public Rollout NewRollout() => new(ClusterDirectory.Read(Root), this, (_, silo) => HostOf(silo), TextWriter.Null)
    {
        MaxWait = TimeSpan.FromMinutes(1),
        Time = Time,
        Pause = () =>
        {
            Time.Advance(TimeSpan.FromSeconds(1));
            return Task.CompletedTask;
        },
    };

    public Task<ClusterStatus> GetStatusAsync()
    {
        string[] inSync = [.. Hosts.Values.Where(static host => host.IsInSync).Select(static host => host.Status.Address)];
        return Task.FromResult(new ClusterStatus
        {
            Silos = [.. Hosts.Values.Where(static host => host.IsMember).Select(static host => host.Status)],
            Shards = [new ShardStatus { Shard = 0, Primary = inSync.FirstOrDefault(), InSync = inSync }],
            Replicas = 2,
            Warnings = [],
            Rebalance = new RebalanceStatus
            {
                Leader = "",
                State = Hosts.Values.Any(static host => host.IsSlow && host.IsMember) ? "Waiting" : "Settled",
            },
        });
    }

    public Task DrainAsync(string address) => Change(() => Hosts[address.Split('@')[0]].IsDraining = true);

    public Task GrantAsync(string user, string grant) => throw new NotSupportedException();

    public ValueTask DisposeAsync()
    {
        _home.Delete(recursive: true);
        return ValueTask.CompletedTask;
    }

    private ModelHost HostOf(PlannedSilo silo) => Hosts.GetValueOrDefault(silo.Host) ?? (Hosts[silo.Host] = new ModelHost(this, silo));

    private Task Change(Action change)
    {
        change();
        return --ChangesLeft == 0 ? throw new OperationCanceledException() : Task.CompletedTask;
    }

    internal sealed class ModelHost(ModelCluster cluster, PlannedSilo silo) : ISiloHost
    {
        private DateTimeOffset _started;
        private string? _staged;

        public Dictionary<string, string?> Files { get; } = [];

        /// <summary>The settings with which the silo started, or null if it does not run.</summary>
        public SettingsText? Running { get; set; }

        public string? Program { get; private set; }

        public int Generation { get; private set; }

        public bool IsDraining { get; set; }

        public bool IsSlow { get; set; }

        public bool IsMember => Running is not null && cluster.Time.GetUtcNow() > _started.AddSeconds(4) && Expiry > cluster.Time.GetUtcNow();

        public bool IsInSync => IsMember && !IsSlow && cluster.Time.GetUtcNow() > _started.AddSeconds(15);

        public DateTimeOffset Expiry { get; private set; }

        public SiloStatus Status => new()
        {
            Name = silo.Name,
            Address = $"{silo.Host}@{Generation}",
            State = "Active",
            Weight = 100,
            Draining = IsDraining,
            DemotionReason = IsSlow ? "it is slow" : null,
            CertificateExpiresAt = Expiry,
        };

        public void Install()
        {
            foreach (string file in Directory.GetFiles(silo.Folder))
                Write(Path.GetFileName(file), File.ReadAllText(file));
            Files[HostFiles.Applied] = Files["silo.json"];
            if (Running is null)
                Start();
        }

        public Task<string?> ReadAsync(string file) => Task.FromResult(Files.GetValueOrDefault(file));

        public Task WriteAsync(string file, string? text) => cluster.Change(() => Write(file, text));

        public Task CheckAsync(string settings) =>
            settings.Contains($"invalid on {silo.Host}") ? throw new CommandException(ExitCode.Failed, "invalid") : Task.CompletedTask;

        public Task PrepareAsync(PlannedSilo? model) =>
            cluster.UnsuitableHost == silo.Host ? throw new CommandException(ExitCode.Failed, "unsuitable") : Task.CompletedTask;

        public Task StartAsync() => cluster.Change(Install);

        public Task StopAsync() => cluster.Change(() => Running = null);

        public Task<Func<Task<ServiceLog>>> RestartBackupAsync(PlannedBackup backup) => throw new NotSupportedException();

        public Task StageAsync(string program) => cluster.Change(() => _staged = program);

        public async Task RestartAsync(bool usesStagedProgram)
        {
            await cluster.Change(Stop);
            Program = usesStagedProgram ? _staged : Program;
            await cluster.Change(Start);
        }

        public Task<ServiceLog> ReadLogAsync() => Task.FromResult(new ServiceLog("", HasExited: Running is null));

        public async Task UninstallAsync()
        {
            Assert.True(IsDraining || Running is null);
            await cluster.Change(Stop);
            await cluster.Change(Files.Clear);
        }

        private void Write(string file, string? text)
        {
            Files[file] = text;
            using X509Certificate2? certificate = file == "silo.crt" ? X509Certificate2.CreateFromPem(text) : null;
            Expiry = certificate?.NotAfter ?? Expiry;
        }

        private void Stop()
        {
            Assert.True(!IsMember || cluster.Hosts.Values.All(other => other == this || other.IsInSync), $"{silo.Host} stopped too early.");
            Running = null;
        }

        private void Start()
        {
            Running = Files["silo.json"]!.Contains(Fatal) ? null : new SettingsText(Files["silo.json"]!, silo.Host);
            _started = cluster.Time.GetUtcNow();
            Generation++;
        }
    }
}
