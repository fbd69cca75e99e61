using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Node.Telemetry;
using Grid.Server;
using Grid.Server.Commands.Doctor;
using Grid.Server.Configuration;
using Grid.Server.Stores;
using Grid.Silo;
using Grid.Silo.Operators;
using Grid.Testing;
using Grid.Tests.Pages;
using Xunit;
using SiloStatus = Grid.Client.Contracts.Operator.SiloStatus;

namespace Grid.Tests.Server.Doctor;

/// <summary>Checks that each doctor finding is reported when its condition holds, and only then.</summary>
public sealed partial class DoctorTests
{
    private const long GiB = 1L << 30;

    private static readonly GridOptions Sound = new() { Replicas = 2, MinInSync = 1 };

    private static readonly (string Check, Severity Severity, Action<Findings> Poll)[] Cases =
    [
        ("store.development", Severity.Warning, all => ConfigurationChecks.Check(Read(("Clustering:Provider", "Development")).Configuration, all)),
        ("replicas.none", Severity.Warning, all => Settings(new GridOptions { Replicas = 0 }, all)),
        ("replicas.mininsync", Severity.Warning, all => Settings(new GridOptions { Replicas = 2, MinInSync = 0 }, all)),
        ("replicas.mininsync", Severity.Warning, all => Settings(new GridOptions { Replicas = 1, MinInSync = 1 }, all)),
        ("drain.grace", Severity.Error, all => ConfigurationChecks.CheckSettings(Sound, 54, all)),
        ("drain.grace", Severity.Note, all => ConfigurationChecks.CheckSettings(Sound, 0, all)),
        ("store.unreachable", Severity.Error, all => StoreChecks.Check(Store() with { Problem = "refused" }, all)),
        ("store.replica", Severity.Error, all => StoreChecks.Check(Store() with { IsReplica = true }, all)),
        ("store.version", Severity.Warning, all => StoreChecks.Check(Store() with { Version = new Version(5, 0, 9) }, all)),
        ("store.durability", Severity.Warning, all => StoreChecks.Check(Store() with { Warnings = ["It may forget."] }, all)),
        ("store.clock", Severity.Warning, all => StoreChecks.Check(Store() with { ClockAheadMs = -1100, ClockUncertaintyMs = 50 }, all)),
        ("store.clock", Severity.Error, all => StoreChecks.Check(Store() with { ClockAheadMs = 31_000 }, all)),
        ("records.alone", Severity.Warning, all => RecordChecks.Check(Embedded(("Silo:Address", "192.0.2.1")), all)),
        ("records.names", Severity.Error, all => RecordChecks.Check(Embedded(("Clustering:Silos", "nobody.invalid:11111")), all)),
        ("records.names", Severity.Warning, all => RecordChecks.Check(Embedded(("Clustering:Silos", "127.0.0.1:11111,nobody.invalid:11111")), all)),
        ("records.folder", Severity.Error, all => RecordChecks.Check(Embedded(("Grid:DataDirectory", Own())), all)),
        ("records.majority", Severity.Error, all => RecordChecks.Check(Kept(VoterStates.Votes, VoterStates.Away, VoterStates.Forgot), all)),
        ("records.away", Severity.Warning, all => RecordChecks.Check(Kept(VoterStates.Votes, VoterStates.Votes, VoterStates.Away), all)),
        ("records.disk", Severity.Error, all => RecordChecks.Check(Kept(VoterStates.Votes, VoterStates.Votes, VoterStates.Failing), all)),
        ("records.few", Severity.Warning, all => RecordChecks.Check(Kept(VoterStates.Votes), all)),
        ("records.memory", Severity.Note, all => RecordChecks.Check(Kept(VoterStates.Votes, VoterStates.Votes, VoterStates.Votes), all)),
        ("security.open", Severity.Warning, all => SecurityChecks.Check(Embedded(("Silo:Address", "192.0.2.1")), all)),
        ("security.open", Severity.Warning, all => SecurityChecks.Check(Embedded(("Silo:HttpAddress", "192.0.2.1"), ("Silo:HttpPort", "8080")), all)),
        ("security.open", Severity.Note, all => SecurityChecks.Check(Embedded(("Silo:Address", "192.0.2.1"), ("Security:AllowInsecure", "true")), all)),
        ("security.mixed", Severity.Warning, all => Certified(all, 100, ("Security:Encryption", "Used"))),
        ("security.certificate", Severity.Warning, all => Certified(all, 100, ("Security:Name", "another"))),
        ("security.ending", Severity.Warning, all => Certified(all, 1)),
        ("security.differ", Severity.Warning, all => Silos(all, Silo("a"), Silo("b") with { Encryption = "Required" })),
        ("security.administrator", Severity.Error, all => Silos(all, Silo("a") with { Users = 2 }, Silo("b") with { Users = 2, Administrators = 1 })),
        ("security.users", Severity.Note, all => Silos(all, Silo("a") with { Encryption = "Required" }, Silo("b") with { Encryption = "Required" })),
        ("disk.some", Severity.Warning, all => DiskChecks.Check(Disks(null, OnDisk()), all)),
        ("disk.fails", Severity.Error, all => DiskChecks.Check(Disks(OnDisk() with { Trouble = "No space left on device." }), all)),
        ("disk.missing", Severity.Note, all => DiskChecks.Check(Disks(OnDisk() with { CopiesMissing = 3 }), all)),
        ("disk.room", Severity.Warning, all => DiskChecks.Check(Disks(OnDisk() with { FreeBytes = GiB / 2 }), all)),
        ("silo.silent", Severity.Error, all => Silos(all, Silo("a"), new SiloExamination { Silo = "b", Problem = "no answer" })),
        ("clock.silos", Severity.Warning, all => Silos(all, Silo("a"), Silo("b") with { ClockAheadMs = 600, ClockUncertaintyMs = 20 })),
        ("clock.silos", Severity.Error, all => Silos(all, Silo("a"), Silo("b") with { ClockAheadMs = -6000, ClockUncertaintyMs = 20 })),
        ("profile.none", Severity.Note, all => Silos(all, Silo("10.0.0.1:11111@1"), Silo("10.0.0.2:11111@1"))),
        ("version.mix", Severity.Warning, all => Silos(all, Silo("a"), Silo("b") with { Version = "2" })),
        ("version.runtime", Severity.Warning, all => Silos(all, Silo("a"), Silo("b") with { Runtime = ".NET 12" })),
        ("settings.differ", Severity.Warning, all => Silos(all, Silo("a"), Silo("b", new GridOptions { LeaseMs = 2000 }))),
        ("memory.gc", Severity.Warning, all => Silos(all, Silo("a") with { ServerGc = false }, Silo("b"))),
        ("memory.limit", Severity.Error, all => Silos(all, Silo("a") with { HeapLimitBytes = 5 * GiB }, Silo("b"))),
        ("memory.limit", Severity.Warning, all => Silos(all, Silo("a", new GridOptions { MemoryMax = "4GiB" }))),
        ("memory.resident", Severity.Error, all => Silos(all, Silo("a") with { ResidentBytes = 4 * GiB - 1 }, Silo("b"))),
        ("memory.full", Severity.Error, all => Silos(all, Silo("a") with { DataBytes = 2800L << 20 }, Silo("b"), Silo("c"))),
        ("memory.max", Severity.Warning, all =>
            ResourceChecks.Check(Status(Shard(0)) with { Silos = [Member("a", "x") with { MemoryBytes = GiB, MemoryBytesMax = GiB }] }, all)),
        ("memory.headroom", Severity.Warning, all => Silos(all, Silo("a") with { DataBytes = 1400L << 20 }, Silo("b"))),
        ("memory.backlog", Severity.Warning, all => Silos(all, Silo("a") with { Copies = 64 }, Silo("b"))),
        ("descriptors.full", Severity.Error, all => Silos(all, Silo("a") with { DescriptorsOpen = 60_000 }, Silo("b"))),
        ("descriptors.limit", Severity.Warning, all => Silos(all, Silo("a") with { DescriptorsMax = 1024 }, Silo("b"))),
        ("shards.unserved", Severity.Error, all => ClusterChecks.Check(Status(Shard(0) with { Primary = null, Problem = "lost" }), all)),
        ("silo.demoted", Severity.Warning, all =>
            ClusterChecks.Check(Status(Shard(0)) with { Silos = [Member("a", "x") with { DemotionReason = "it is slow" }] }, all)),
        ("insync.below", Severity.Warning, all => ClusterChecks.Check(Status(Shard(0) with { InSync = ["a", "b"] }), all)),
        ("insync.faulted", Severity.Error, all => ClusterChecks.Check(Status(Shard(0) with { Copies = [new CopyStatus { Shard = 0, Silo = "b", CopyId = "", State = "", Phase = "", Faulted = true, Fault = "a block's checksum differs." }] }), all)),
        ("transactions.indoubt", Severity.Error, all => TransactionChecks.Check(new() { InDoubt = [new("1:1:1", 1, false, [2], 40_000, [])] }, all)),
        ("transactions.conflicts", Severity.Note, all => TransactionChecks.Check(new() { Conflicts = [new(new("bank", null, null), 1, 10_000)] }, all)),
        ("backing.configuration", Severity.Error, all => Backing(Backed() with { Problem = "It is not registered." }, all)),
        ("backing.configuration", Severity.Error, all => Backing(Backed() with { Refusal = "A hook needs the user." }, all)),
        ("backing.failing", Severity.Error, all => Backing(Backed() with { IsFailing = true, FullShards = 1, LastError = "refused" }, all)),
        ("backing.behind", Severity.Warning, all => Backing(Backed() with { OldestUnsavedAge = TimeSpan.FromMinutes(6) }, all)),
        ("backing.behind", Severity.Warning, all => Backing(Backed() with { FullShards = 1 }, all)),
        ("backing.errors", Severity.Warning, all => Backing(Backed() with { LastErrorAt = DateTimeOffset.UnixEpoch }, all)),
        ("backing.setaside", Severity.Error, all => Backing(Backed() with { SetAsideEntries = 1 }, all)),
        ("backing.memory", Severity.Warning, all => Backing(Backed(), all, hasDisk: false)),
        ("routing.moving", Severity.Warning, all => RoutingChecks.Check(new ConversionStatus(1, "jobs", IsActive: true, null, null), all)),
        ("routing.prefix", Severity.Note, all =>
            RoutingChecks.Check(new TransactionReport { SharedPrefixes = [new(new("jobs", "bull:", null), 1000)] }, all)),
        ("follow.failed", Severity.Error, all => FollowChecks.Check([new() { State = FollowState.Failed, Error = "It cannot apply BF.ADD." }], all)),
        ("follow.disconnected", Severity.Warning, all => FollowChecks.Check([new() { State = FollowState.Connecting }], all)),
        ("follow.ending", Severity.Warning, all => FollowChecks.Check([new() { State = FollowState.Promoted }], all)),
        ("restore.unfinished", Severity.Warning, all => FollowChecks.Check([new() { Name = "restore/1" }], all)),
        ("follow.syncing", Severity.Note, all => FollowChecks.Check([new() { State = FollowState.Syncing }], all)),
        ("follow.lag", Severity.Warning, all => FollowChecks.Check([new() { State = FollowState.Streaming, IsReadable = true, LagSeconds = 31 }], all)),
        ("insync.laggards", Severity.Warning, all => ClusterChecks.Check(Status(Shard(0) with { Laggards = ["b"] }), all)),
        ("replicas.silos", Severity.Error, all => ClusterChecks.Check(Status(Shard(0) with { InSync = ["a", "b"] }) with { Silos = [Member("a", "x"), Member("b", "y")] }, all)),
        ("replicas.silos", Severity.Note, all => ClusterChecks.Check(Status(Shard(0)) with { Silos = [Member("a", "x"), Member("b", "y"), Member("c", "z")] }, all)),
        ("zones.unnamed", Severity.Warning, all => ClusterChecks.Check(Status(Shard(0)) with { Silos = [Member("a", "x"), Member("b", "y"), Member("c", "z"), Member("d", "")] }, all)),
        ("zones.few", Severity.Warning, all => ClusterChecks.Check(Status(Shard(0)) with { Silos = [Member("a", "x"), Member("b", "y"), Member("c", "x"), Member("d", "y")] }, all)),
        ("zones.together", Severity.Warning, all => ClusterChecks.Check(Status(Shard(0)) with { Silos = [Member("a", "x"), Member("b", "x"), Member("c", "x"), Member("d", "y"), Member("e", "z")] }, all)),
        ("zones.uneven", Severity.Note, all => ClusterChecks.Check(Status(Shard(0)) with { Silos = [Member("a", "x"), Member("b", "y"), Member("c", "z"), Member("d", "x"), Member("e", "x")] }, all)),
    ];

    [Fact]
    public void Each_problem_is_reported_with_its_fix()
    {
        foreach ((string check, Severity severity, Action<Findings> poll) in Cases)
        {
            Findings all = new();
            poll(all);
            Finding? found = all.All.FirstOrDefault(finding => finding.Check == check);
            Assert.True(found?.Severity == severity, $"{check} is not found as {severity}, but {string.Join(", ", all.All)}.");
            Assert.EndsWith(".", found.What);
            Assert.NotEmpty(found.Change);
        }
    }

    [Fact]
    public void A_healthy_cluster_has_no_findings()
    {
        Findings all = new();
        ConfigurationChecks.CheckSettings(Sound, 55, all);
        StoreChecks.Check(Store() with { ClockAheadMs = 1050, ClockUncertaintyMs = 51 }, all);
        Silos(all, Silo("a"), Silo("b", new GridOptions { Weight = 50 }), Silo("c") with { ClockAheadMs = 505, ClockUncertaintyMs = 6, Users = 2, Administrators = 1 });
        ClusterChecks.Check(Status(Shard(0), Shard(1)), all);
        RecordChecks.Check(Embedded(("Clustering:Silos", "127.0.0.1:11111")), all);
        SecurityChecks.Check(Embedded(), all);
        DiskChecks.Check(Disks(OnDisk(), OnDisk()), all);
        DiskChecks.Check(Disks(null, null), all);
        Backing(Backed(), all);
        ClusterStatus kept = Kept(VoterStates.Votes, VoterStates.Votes, VoterStates.Votes);
        RecordChecks.Check(kept with { Records = kept.Records! with { Keepers = [.. kept.Records.Keepers.Select(static voter => voter with { Durable = true })] } }, all);
        Assert.Empty(all.All);
    }

    [Fact]
    public void A_silo_with_a_disk_and_every_shard_needs_no_memory_for_a_failure_or_for_backlogs()
    {
        Findings all = new();
        Silos(all, Silo("a", new GridOptions { DataDirectory = "data" }) with { DataBytes = 2 * GiB, Copies = 64 }, Silo("b"), Silo("c"));
        Assert.Empty(all.All);
    }

    [Fact]
    public void Each_silo_may_have_its_own_Redis_address()
    {
        Findings all = new();
        GridOptions own = new() { RespAddress = "10.0.0.2", RespAdvertisedHost = "b", RespAdvertisedPortOffset = 1 };
        Silos(all, Silo("a"), Silo("b", own));
        Assert.DoesNotContain(all.All, static finding => finding.Check == "settings.differ");
    }

    [Theory]
    [InlineData("0.7.0", false)]
    [InlineData("0.8.0", true)]
    public void A_setting_that_an_earlier_version_lacks_is_no_difference(string version, bool isReported)
    {
        Findings all = new();
        SiloExamination upgraded = Silo("a") with { Version = "0.8.0" };
        Dictionary<string, string> fewer = new(upgraded.Settings);
        Assert.True(fewer.Remove(nameof(GridOptions.TrialPeriodMs)));

        Silos(all, upgraded, Silo("b") with { Version = version, Settings = fewer });

        Assert.Equal(isReported, all.All.Any(static finding => finding.Check == "settings.differ"));
    }

    [Fact]
    public void Running_silos_are_checked_by_the_settings_that_they_report()
    {
        GridOptions weak = new() { Profile = GridProfile.Production, MinInSync = 0, DrainMs = 31_000 };
        SiloExamination[] silos =
        [
            new() { Silo = "a", Settings = SiloExaminer.Texts(Sound), StopGraceSeconds = 60 },
            new() { Silo = "b", Settings = SiloExaminer.Texts(weak), StopGraceSeconds = 60 },
            new() { Silo = "c", Settings = SiloExaminer.Texts(weak) },
            new() { Silo = "d", Settings = SiloExaminer.Texts(new GridOptions { Profile = GridProfile.Cache }) },
            new() { Silo = "e", Problem = "timed out" },
        ];
        Findings all = new();

        ConfigurationChecks.CheckReplicas(silos, static name => name, all);
        ConfigurationChecks.CheckGrace(silos, static name => name, all);

        Assert.Equal(
            [("drain.grace", "b"), ("replicas.mininsync", "b, c")],
            all.All.Select(static finding => (finding.Check, finding.What.Split(':')[0])));
    }

    [Fact]
    public void Wrong_and_unknown_keys_are_found()
    {
        Findings all = new();
        Assert.Null(ConfigurationChecks.Check(ServerConfiguration.Load(null, new Dictionary<string, string?> { ["Grid:ShardCount"] = "0", ["Grid:Colour"] = "red" }), all));
        Assert.Contains(all.All, finding => finding is { Check: "configuration.invalid", Severity: Severity.Error } && finding.What.Contains("Grid:ShardCount is 0", StringComparison.Ordinal));
        Assert.Contains(all.All, finding => finding is { Check: "configuration.unknown", Severity: Severity.Warning } && finding.What.Contains("Grid:Colour", StringComparison.Ordinal));
    }

    [Fact]
    public void A_port_that_is_taken_and_an_address_of_others_are_found()
    {
        using TcpListener taken = new(IPAddress.Loopback, 0);
        taken.Start();
        int port = ((IPEndPoint)taken.LocalEndpoint).Port;
        Findings all = new();
        ConfigurationChecks.CheckPorts(Read(("Silo:SiloPort", $"{port}")), all);
        Assert.Contains(all.All, finding => finding is { Check: "ports.taken", Severity: Severity.Error } && finding.What.Contains("Silo:SiloPort", StringComparison.Ordinal));

        Findings elsewhere = new();
        ConfigurationChecks.CheckPorts(Read(("Silo:Address", "192.0.2.1")), elsewhere);
        Assert.Equal(("ports.address", Severity.Note), (elsewhere.All.Single().Check, elsewhere.All.Single().Severity));
    }

    [Fact]
    public void The_worst_finding_makes_the_exit_code()
    {
        AssertExit(ExitCode.Done);
        AssertExit(ExitCode.Done, Severity.Note);
        AssertExit(ExitCode.No, Severity.Warning, Severity.Note);
        AssertExit(ExitCode.Failed, Severity.Note, Severity.Error, Severity.Warning);
    }

    [Fact]
    public void Limits_of_control_groups_of_both_kinds_are_read_and_the_least_of_the_path_counts()
    {
        Dictionary<string, string> second = new() { ["/sys/fs/cgroup/a/b/memory.max"] = "max\n", ["/sys/fs/cgroup/a/memory.max"] = "1073741824\n", ["/sys/fs/cgroup/memory.max"] = "2147483648\n" };
        Assert.Equal(GiB, ProcessFacts.GroupLimit("0::/a/b\n", second.GetValueOrDefault));
        Dictionary<string, string> first = new() { ["/sys/fs/cgroup/memory/pod/memory.limit_in_bytes"] = "536870912", ["/sys/fs/cgroup/memory/memory.limit_in_bytes"] = "9223372036854771712" };
        Assert.Equal(GiB / 2, ProcessFacts.GroupLimit("5:cpu,cpuacct:/x\n4:memory:/pod\n", first.GetValueOrDefault));
        Assert.Equal(0, ProcessFacts.GroupLimit("0::/\n", _ => null));
        Assert.Equal(1024, ProcessFacts.SoftLimit("Limit                     Soft Limit           Hard Limit           Units\nMax open files            1024                 524288               files\n", "Max open files"));
    }

    /// <summary>The command-line reference lists every check, and a case in this class triggers each one.</summary>
    [Fact]
    public void Every_check_is_documented_and_shown_here()
    {
        string[] inCode = [.. Directory.GetFiles(Path.Combine(Page.Root, "src", "Grid.Server", "Commands", "Doctor"), "*.cs").SelectMany(file => CheckName().Matches(File.ReadAllText(file))).Select(match => match.Groups[1].Value + match.Groups[2].Value).Distinct().Order(StringComparer.Ordinal)];
        string page = File.ReadAllText(Path.Combine(Page.Root, "src", "docs", "reference", "command-line.md"));
        string here = File.ReadAllText(Own());
        Assert.NotEmpty(inCode);
        Assert.All(inCode, check => Assert.Contains($"`{check}`", page));
        Assert.All(inCode.Except(["cluster.unreachable"]), check => Assert.Contains($"\"{check}\"", here));
    }

    private static void AssertExit(int code, params Severity[] severities)
    {
        Findings all = new();
        foreach (Severity severity in severities)
            all.Add(severity, "x", "What.", "Change.");
        Assert.Equal(code, DoctorCommand.ExitCodeOf(all.All));
        Assert.Equal(severities.Contains(Severity.Error) ? 1 : 0, DoctorCommand.ExitCodeOf(all.All, allowWarnings: true));
        Assert.Equal(severities.OrderDescending(), all.All.Select(finding => finding.Severity));
    }

    private static void Settings(GridOptions grid, Findings all) => ConfigurationChecks.CheckSettings(grid, 60, all);

    private static void Silos(Findings all, params SiloExamination[] silos) => SiloChecks.Check(silos, silo => silo, all);

    private static StoreExamination Store() => new() { Name = "Redis at db:6379", Version = new Version(7, 0), Least = new Version(6, 2) };

    private static SiloExamination Silo(string name, GridOptions? settings = null) => new()
    {
        Silo = name,
        Version = "1",
        Runtime = ".NET 11",
        MemoryLimitBytes = 4 * GiB,
        HeapLimitBytes = 3 * GiB,
        ResidentBytes = GiB,
        ServerGc = true,
        DataBytes = GiB,
        LogBytes = 100L << 20,
        Copies = 20,
        DescriptorsOpen = 300,
        DescriptorsMax = 65_536,
        Settings = SiloExaminer.Texts(settings ?? new GridOptions()),
    };

    /// <summary>A working store, whose last error was long before the time of <see cref="Backing"/>.</summary>
    private static BackingStoreStatus Backed() =>
        new() { Keyspace = "orders", UnsavedEntries = 5, LastError = "refused", LastErrorAt = DateTimeOffset.UnixEpoch.AddHours(-1) };

    private static void Backing(BackingStoreStatus store, Findings all, bool hasDisk = true)
    {
        SiloStatus silo = Member("a", "x") with { UnsavedEntries = store.UnsavedEntries, Disk = hasDisk ? OnDisk() : null };
        BackingStoreChecks.Check(Status(Shard(0)) with { Silos = [silo], BackingStores = [store] }, DateTimeOffset.UnixEpoch, all);
    }

    private static SiloStatus Member(string name, string zone) => new() { Address = name, Name = name, State = "Active", Zone = zone };

    private static ShardStatus Shard(int number) => new() { Shard = number, Primary = "a", InSync = ["a", "b", "c"] };

    private static ClusterStatus Status(params ShardStatus[] shards) => new()
    {
        Silos = [Member("a", "x"), Member("b", "y"), Member("c", "z"), Member("d", "x")],
        Shards = shards,
        Replicas = 2,
        Warnings = [],
    };

    private static ClusterStatus Kept(params string[] states) => Status(Shard(0)) with
    {
        Records = new RecordsStatus { Keepers = [.. states.Select(static (state, i) => new RecordKeeper { Address = $"10.0.0.{i}:11111", State = state, Problem = state == VoterStates.Failing ? "no space" : null })], Majority = (states.Length / 2) + 1 },
    };

    private static DiskStatus OnDisk() => new() { Folder = "/var/lib/grid", UsedBytes = GiB, FreeBytes = 3 * GiB };

    private static ClusterStatus Disks(params DiskStatus?[] disks) => Status(Shard(0)) with { Silos = [.. disks.Select(static (disk, i) => Member($"{i}", "x") with { DataBytes = GiB, Disk = disk })] };

    private static ServerSettings Embedded(params (string Key, string Value)[] over)
    {
        Dictionary<string, string?> keys = new() { ["Clustering:Provider"] = "Embedded", ["Clustering:Silos"] = "" };
        foreach ((string key, string value) in over)
            keys[key] = value;
        return ServerSettings.Read(ServerConfiguration.Load(null, keys));
    }

    /// <summary>Adds a silo that has a certificate.</summary>
    private static void Certified(Findings all, int days, params (string Key, string Value)[] over)
    {
        DirectoryInfo home = Directory.CreateTempSubdirectory("grid-doctor-");
        try
        {
            TestAuthority authority = new(home.FullName);
            SecurityChecks.Check(Embedded([("Security:Certificate", authority.Issue("silo", days)), ("Security:Authority", authority.Root), .. over]), all);
        }
        finally
        {
            home.Delete(recursive: true);
        }
    }

    private static ServerSettings Read((string Key, string Value) over) =>
        ServerSettings.Read(ServerConfiguration.Load(null, new Dictionary<string, string?> { [over.Key] = over.Value }));

    private static string Own([CallerFilePath] string path = "") => path;

    [GeneratedRegex("""(?:Note|Warn|Error|CheckSame)\("([a-z]+\.[a-z]+)"|Severity\.[A-Z][a-z]+, "([a-z]+\.[a-z]+)"(?=,)""")]
    private static partial Regex CheckName();
}
