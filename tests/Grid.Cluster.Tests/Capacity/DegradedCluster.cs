using System.Text.Json;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Queries;
using Grid.Cluster.Tests.Deploy;
using Grid.Cluster.Tests.Disks;
using Grid.Cluster.Tests.Server;
using Grid.Server.Clusters;
using Xunit;

namespace Grid.Cluster.Tests.Capacity;

/// <summary>The states in which a command could do harm.</summary>
[Flags]
public enum Degradations
{
    None = 0,

    /// <summary>The data fills four fifths of each silo, so it does not fit on three.</summary>
    NearlyFull = 1,

    /// <summary>The last silo is too small for an equal share.</summary>
    UnequalSilos = 2,
    OneDiskFails = 4,
    AllDisksFail = 8,
    OneSiloDown = 16,
}

/// <summary>Four silo processes from <c>grid init</c>, each with a disk of its own, and a record of their acknowledged writes.</summary>
internal sealed class DegradedCluster(Degradations state, ApplicationData application) : IAsyncDisposable
{
    /// <summary>The silo that is small, failing or down.</summary>
    public const string Weakest = "127.0.0.4";

    private const int WritesPerCheck = 64;
    private const int ValueBytes = 8000;

    private readonly OperatorMachine _machine = new();
    private readonly int[] _ports = Ports.Row(10);
    private readonly List<SmallDisk> _disks = [];
    private ClusterConnection? _connection;
    private int _written;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private IKeyspace<int, int> Ledger => _connection!.Grid.GetKeyspace<int, int>("ledger");

    public async Task StartAsync()
    {
        string memory = state == Degradations.NearlyFull ? "32MiB" : "64MiB";
        await ExpectAsync($"grid init 127.0.0.1 127.0.0.2 127.0.0.3 {Weakest} --shards 16 --silo-port {_ports[0]} " +
            $"--gateway-port {_ports[1]} --http-port {_ports[5]}");
        await ExpectAsync($$"""sed -i 's/"MemoryMax": "[^"]*"/"MemoryMax": "{{memory}}"/' grid-cluster/silos/*/silo.json""");
        await ExpectAsync($"grep -q {memory} grid-cluster/silos/{Weakest}/silo.json");
        if (state == Degradations.UnequalSilos)
            await ExpectAsync($"sed -i s/64MiB/16MiB/ grid-cluster/silos/{Weakest}/silo.json");
        string data = Path.Combine(_machine.Folder, "grid-cluster", "data");
        foreach (string folder in Directory.GetDirectories(data).Order(StringComparer.Ordinal))
            _disks.Add(new SmallDisk(folder, megabytes: 192));
        await ExpectAsync($"{application.WriteProgram("application")}; grid cluster start --program application");
        _connection = await _machine.ConnectAsync();
        await WriteAsync(Durability.Persisted);
        await ExpectAsync("grid backup backups $ADMIN");
        await application.WriteAsync(_connection.Grid);
        await FillAsync(state switch { Degradations.NearlyFull => 33, Degradations.UnequalSilos => 24, _ => 1 });
        await WaitAsync("the layout settles", static status => status.Rebalance?.State == "Settled" && GridProcesses.IsWhole(status, 3));
        await DegradeAsync();
    }

    /// <summary>Causes the fault, again if a command has repaired it.</summary>
    public async Task DegradeAsync()
    {
        if (state == Degradations.OneSiloDown)
        {
            await LoseSiloAsync();
        }
        else if (state is Degradations.OneDiskFails or Degradations.AllDisksFail)
        {
            SmallDisk[] full = state == Degradations.AllDisksFail ? [.. _disks] : [_disks[^1]];
            await Until.AnswersAsync("the disks fail", async () =>
            {
                Array.ForEach(full, static disk => disk.Fill());
                ClusterStatus status = await GetStatusAsync();
                if (status.Silos.Count(static silo => silo.Disk is { Trouble: null }) <= status.Silos.Count - full.Length
                    || status.Silos.All(static silo => silo.Name != Weakest))
                {
                    return true;
                }

                await FillAsync(1);
                return false;
            });
        }
    }

    /// <summary>Kills <see cref="Weakest"/>, and waits until the others have replaced those of its copies that fit.</summary>
    public async Task LoseSiloAsync()
    {
        await WaitAsync("the cluster can lose a silo", static status => GridProcesses.IsWhole(status, 3));
        _machine.Kill(Weakest);
        await WaitAsync("the others replace the silo", status => status.Silos.All(static silo => silo.Name != Weakest)
            && (state == Degradations.NearlyFull
                ? status.Shards.All(static shard => shard.Primary is not null)
                : GridProcesses.IsWhole(status, 3)));
    }

    /// <summary>Gives the disks their space back, and waits until the running silos have saved everything.</summary>
    public async Task RepairDisksAsync()
    {
        _disks.ForEach(static disk => disk.Empty());
        await WaitAsync(
            "the disks work", static status => status.Silos.All(static silo => silo.Disk is { Trouble: null, CopiesMissing: 0 }));
    }

    /// <summary>Runs a shell command. Commands other than <c>grid cluster</c> find the cluster through <c>$ADMIN</c>.</summary>
    public Task<CommandOutcome> RunAsync(string command) => _machine.RunAsync(
        $"export GRID__Grid__ProbesMissedMax=30 GRID__Grid__ReplicaTimeoutMs=6000 GRID__Grid__SlowSiloThresholdMs=5000 " +
        $"GRID__Grid__NodeLeftDelayMs=10000 GRID__Grid__RebalanceDelayMs=1000 DOTNET_EnableWriteXorExecute=0; " +
        $"ADMIN='--config grid-cluster/admin/silo.json --timeout 40'; BACKUP_PORT={_ports[3]}; {command}");

    public async Task ExpectAsync(string command) => (await RunAsync(command)).Expect(0);

    /// <summary>Defines <c>$REPLICA</c>, to which the primary of shard 0 could move, and <c>$HOLDER</c>, a replica of shard 1.</summary>
    public async Task<string> DefineSilosAsync()
    {
        ClusterStatus status = await GetStatusAsync();
        return $"REPLICA={FindReplica(status.Shards[0])}; HOLDER={FindReplica(status.Shards[1])}";

        string FindReplica(ShardStatus shard) => status.Silos.Where(silo => silo.Address != shard.Primary && silo.Name != Weakest)
            .OrderByDescending(silo => shard.InSync.Contains(silo.Address))
            .First().Name;
    }

    /// <summary>Describes what a refused command must not change: the processes, their roles, their settings and the data.</summary>
    public async Task<string> DescribeAsync()
    {
        ClusterStatus status = await WaitAsync("all silos respond", static now => now.Silos.All(static silo => silo.Weight > 0));
        CommandOutcome files = await RunAsync("cat grid-cluster/cluster.json grid-cluster/silos/*/silo.json | cksum");
        KeyspacePage keyspaces = await OperatorCalls.ReadAsync(() => _connection!.Operator.GetKeyspacesAsync("imported"), Token);

        // Without a working disk, the metadata can be neither read nor changed.
        IReadOnlyList<KeyspaceIndex> indexes =
            state == Degradations.AllDisksFail ? [] : await new KeyspaceIndexes(_connection!.Grid.GetKeyspace("tagged")).ListAsync(Token);
        return JsonSerializer.Serialize(new
        {
            Silos = status.Silos.Select(static silo => $"{silo.Address} {silo.Draining}"),
            Pinned = status.Shards.Count(static shard => shard.Pinned),
            Files = files.Output,
            Imported = keyspaces.Keyspaces.Sum(static keyspace => keyspace.Entries),
            Indexes = indexes.Select(static index => index.Name),
        });
    }

    /// <summary>Checks that all shards accept writes, persisted ones unless no disk works, and that no earlier write is lost.</summary>
    public async Task ExpectIntactAsync(string after)
    {
        string failure = "";
        await Until.AnswersAsync($"writes work after '{after}'", async () =>
        {
            try
            {
                await WriteAsync(state == Degradations.AllDisksFail ? Durability.Primary : Durability.Persisted);
                return true;
            }
            catch (GridException rejected)
            {
                failure = rejected.Message;
                return false;
            }
        }, () => failure);
        await ExpectNoLossAsync(after);
    }

    public async Task ExpectNoLossAsync(string after)
    {
        GridValue<int>[] found =
            await Task.WhenAll(Enumerable.Range(0, _written).Select(key => Ledger.GetAsync(key, cancellationToken: Token).AsTask()));
        Assert.True(found.Select(static entry => entry.TryGet(out int value) ? value : -1).SequenceEqual(Enumerable.Range(0, _written)),
            $"Acknowledged writes are lost after '{after}'.");
    }

    public async ValueTask DisposeAsync()
    {
        await (_connection?.DisposeAsync() ?? ValueTask.CompletedTask);
        _machine.Kill();
        _disks.ForEach(static disk => disk.Dispose());
        await _machine.DisposeAsync();
    }

    private async Task WriteAsync(Durability durability)
    {
        CallOptions options = new() { Durability = durability, Timeout = TimeSpan.FromSeconds(20) };
        await Task.WhenAll(Enumerable.Range(_written, WritesPerCheck)
            .Select(key => Ledger.SetAsync(key, key, options: options, cancellationToken: Token).AsTask()));
        _written += WritesPerCheck;
    }

    /// <summary>A small silo rejects writes until the rebalancer has moved some of its copies.</summary>
    private async Task FillAsync(int mebibytes)
    {
        IKeyspace<int, byte[]> ballast = _connection!.Grid.GetKeyspace<int, byte[]>("ballast");
        CallOptions options = new() { Durability = state == Degradations.AllDisksFail ? Durability.Primary : Durability.Replicated };
        foreach (int[] keys in Enumerable.Range(0, (mebibytes << 20) / ValueBytes).Chunk(32))
        {
            await Until.AnswersAsync("the data fits", async () => await Record.ExceptionAsync(() =>
                Task.WhenAll(keys.Select(key => ballast.SetAsync(key, new byte[ValueBytes], default, options, Token).AsTask()))) is null);
        }
    }

    private Task<ClusterStatus> GetStatusAsync() => _connection!.Operator.AskStatusAsync(Token);

    private async Task<ClusterStatus> WaitAsync(string what, Func<ClusterStatus, bool> condition)
    {
        ClusterStatus? status = null;
        await Until.AnswersAsync(what, async () => condition(status = await GetStatusAsync()), () => string.Join('\n', status!.Warnings));
        return status!;
    }
}
