using System.Globalization;
using System.Text;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Routing;
using Grid.Commands;
using Grid.Commands.Relocation;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Transactions;
using Grid.Silo;
using Grid.Silo.Conversion;
using Grid.Silo.Keyspaces;
using Grid.Silo.Membership;
using Grid.Storage;
using Grid.Tests.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Orleans.Storage;
using Xunit;

namespace Grid.Tests.Routing;

/// <summary>Real primaries and keyspace settings, on which a conversion of the keyspace "ks" can crash at any step.</summary>
internal sealed class ConversionRig : IShardCaller, IRoutingParticipants, IShardMessenger, IDisposable
{
    public const int Shards = 4;
    public const string Keyspace = "ks";

    private static readonly CommandTable Commands = CommandTable.Standard.With(
        new RelocationCommands(static (placement, key) => placement.ShardOf(key, Shards)) { ReadBytes = 4096 }.All);

    private readonly Lock _lock = new();
    private readonly PrimaryRig[] _rigs = new PrimaryRig[Shards];
    private readonly Queue<(int Shard, byte[] Bytes)> _messages = new();
    private readonly string? _folder;
    private GridSettings _settings = null!;
    private ulong _clients;

    public ConversionRig(string? folder = null, long defaultTimeToLiveMs = 0)
    {
        PrimaryOptions options = new() { Replicas = 0 };
        if (defaultTimeToLiveMs > 0)
        {
            KeyspaceBounds bounds = new() { TimeToLiveMs = defaultTimeToLiveMs };
            options = options with { Keyspaces = new Dictionary<string, KeyspaceBounds> { [Keyspace] = bounds } };
        }

        _folder = folder;
        Storage.Writes = Step;
        RestartSilo();
        for (int shard = 0; shard < Shards; shard++)
        {
            ShardCopy copy = new(shard, new CopyName("a", Guid.NewGuid()), new PagePool())
            {
                State = CopyState.Complete,
                Lineage = PrimaryRig.Lineage,
            };
            ShardRecord record = ShardRecord.Fresh(shard, PrimaryRig.Lineage, Guid.Empty).WithPrimary(copy.Name, 1, [], Guid.Empty);
            _rigs[shard] = new PrimaryRig(options, copy, record with { Unwritten = false }, [], primary =>
            {
                primary.CommandHost = new CommandHost { Commands = static () => Commands };
                primary.ServeOnlyOwnKeys(Shards, ShardHash.Shard, () => Routing);
                primary.ConnectShards(this);
            });
            _rigs[shard].Wait(50);
            _rigs[shard].Persisted();
        }
    }

    public LosingStorage Storage { get; } = new();

    public ClusterKeyspaces Keyspaces { get; private set; } = null!;

    public KeyspaceRouting Routing => _settings.Current.Routing;

    public RuleConversion Conversion => Keyspaces.State.Routing!.Conversion!;

    public ConversionRequests Requests =>
        new(Keyspaces, new RoutingChanges(Keyspaces, this, TimeProvider.System), this, TimeProvider.System);

    /// <summary>The number of steps after which the running conversion crashes, and all of its further steps fail.</summary>
    public int StepsLeft { get; set; } = int.MaxValue;

    /// <summary>The commands that a crash has kept from their shards. The network can still deliver them.</summary>
    public List<(int Shard, byte[] Command)> Delayed { get; } = [];

    public int ShardCount => Shards;

    public bool HasDisks => true;

    public PrimaryRig this[int shard] => _rigs[shard];

    /// <summary>Starts over with the stored settings and the data directory.</summary>
    public void RestartSilo()
    {
        Keyspaces?.Dispose();
        IOptions<GridOptions> options = Options.Create(new GridOptions { ShardCount = Shards, DataDirectory = _folder ?? "" });
        ServiceProvider services =
            new ServiceCollection().AddKeyedSingleton<IGrainStorage>(options.Value.RecordStorage, Storage).BuildServiceProvider();
        _settings = new GridSettings(options);
        SiloMembership membership = new(new FakeMembership(), new FakeSilo());
        Keyspaces = new(services, _settings, membership, null!, options, TimeProvider.System, NullLogger<ClusterKeyspaces>.Instance);
    }

    /// <summary>Runs the stored conversion. Returns false if it crashed.</summary>
    public async Task<bool> TryRunAsync(int steps = int.MaxValue)
    {
        StepsLeft = steps;
        try
        {
            await NewRun().RunAsync(Conversion, "silo", CancellationToken.None);
            return true;
        }
        catch (CrashException)
        {
            return false;
        }
        finally
        {
            StepsLeft = int.MaxValue;
        }
    }

    public ConversionRun NewRun() => new(Keyspaces, this, this, TimeProvider.System) { ShardsAtATime = 1 };

    /// <summary>Runs a command on the shard of its key, and returns the reply.</summary>
    public string Run(params string[] arguments)
    {
        Ticket ticket = Begin(arguments);
        Deliver();
        Assert.Equal(OperationStatus.Ok, ticket.Done.Only.Status);
        return Encoding.Latin1.GetString(ticket.Done.Only.Bytes);
    }

    public Ticket Begin(params string[] arguments)
    {
        string key = arguments[arguments[0] == "XGROUP" ? 2 : 1];
        Op command = new(OperationKind.WriteCommand, key) { Encoded = CommandRig.Encode(arguments) };
        return Send(ShardOf(Keyspace, Encoding.UTF8.GetBytes(key)), command);
    }

    /// <summary>Sends an operation as a client that states a routing version, by default the current one.</summary>
    public Ticket Send(int shard, Op op, long? version = null, WriteDurability durability = WriteDurability.Replicated)
    {
        PooledBuffer batch = PooledBuffer.Rent(256);
        new RequestHeader(shard, ++_clients, 0, 1, 0, 10_000, durability, Committed: true)
        {
            ShardCount = Shards,
            RoutingVersion = version ?? Routing.Version,
        }.Write(batch);
        new OperationWriter(batch).Write(op.Keyspace, new Operation
        {
            Kind = op.Kind,
            Key = Encoding.UTF8.GetBytes(op.Key),
            Value = op.Encoded ?? Encoding.UTF8.GetBytes(op.Value),
            Delta = op.Delta,
            Cursor = op.Cursor,
            EntriesMax = op.EntriesMax,
            BytesMax = 1 << 16,
        });
        RequestHeader.PatchCount(batch, 1);
        return _rigs[shard].Execute(batch);
    }

    /// <summary>Delivers up to a number of messages between the shards.</summary>
    public void Deliver(int count = int.MaxValue)
    {
        for (; count > 0 && _messages.TryDequeue(out (int Shard, byte[] Bytes) message); count--)
        {
            PrimaryRig rig = _rigs[message.Shard];
            if (rig.Core.OnMessage(message.Bytes, rig.Now))
                rig.Core.Flush(rig.Now);
        }
    }

    /// <summary>Returns the contents and the expiry of each stored key, and asserts that it is in its own shard and no other.</summary>
    public SortedDictionary<string, string> ReadAll()
    {
        SortedDictionary<string, string> all = new(StringComparer.Ordinal);
        for (int shard = 0; shard < Shards; shard++)
        {
            KeySink sink = new();
            _rigs[shard].Copy.Store.Find(Keyspace)?.Scan(0, int.MaxValue, int.MaxValue, nowMs: 0, sink);
            foreach (string key in sink.Keys)
            {
                Assert.Equal((key, ShardOf(Keyspace, Encoding.UTF8.GetBytes(key))), (key, shard));
                all.Add(key, Run("TYPE", key) + Run("PEXPIRETIME", key) + Run("DUMP", key));
            }
        }

        return all;
    }

    public int ShardOf(string keyspace, ReadOnlySpan<byte> key) => Routing.ShardOf(keyspace, key, Shards);

    public Task<byte[]> CallAsync(int shard, ReadOnlySpan<byte> command, Durability durability, CancellationToken cancellation)
    {
        lock (_lock)
        {
            if (StepsLeft <= 0)
                Delayed.Add((shard, command.ToArray()));
            Step();
            string key = Enumerable.Range(0, 100).Select(static i => i.ToString(CultureInfo.InvariantCulture))
                .First(key => ShardHash.Shard(Encoding.UTF8.GetBytes(key), Shards) == shard);
            Op op = new(OperationKind.WriteCommand, key, Keyspace: "routing") { Encoded = command.ToArray() };
            long logEnd = _rigs[shard].Core.LogEnd;
            Ticket ticket = Send(shard, op, durability: WriteDurability.Persisted);
            for (int tick = 0; tick < 100 && ticket.IsWaiting; tick++)
            {
                _rigs[shard].Persisted();
                if (_rigs[shard].Writing is not null)
                    _rigs[shard].RecordLands();
                Deliver();
                if (ticket.IsWaiting)
                    _rigs[shard].Wait(50);
            }

            Assert.Equal("", ticket.Done.Message);
            Assert.Equal(OperationStatus.Ok, ticket.Done.Only.Status);

            // Otherwise a power failure could keep the delete of a key and lose its copy.
            Assert.True(durability == Durability.Persisted || _rigs[shard].Core.LogEnd == logEnd);
            return Task.FromResult(ticket.Done.Only.Bytes);
        }
    }

    public void Dispose()
    {
        Keyspaces.Dispose();
        Array.ForEach(_rigs, static rig => rig.Copy.Store.Dispose());
    }

    Task IShardCaller.PauseAsync(CancellationToken cancellation) => Task.CompletedTask;

    Task<string[]> IRoutingParticipants.ReloadEverywhereAsync()
    {
        Step();
        return Task.FromResult<string[]>([]);
    }

    Task<long> IRoutingParticipants.CountAsync(string keyspace) =>
        Task.FromResult(_rigs.Sum(rig => rig.Copy.Store.Find(keyspace)?.Entries ?? 0L));

    void IShardMessenger.Send(int shard, ReadOnlySpan<byte> message) => _messages.Enqueue((shard, message.ToArray()));

    private void Step()
    {
        if (StepsLeft-- <= 0)
            throw new CrashException();
    }

    private sealed class CrashException() : Exception("The silo crashed.");

    private sealed class KeySink : IEntrySink
    {
        public List<string> Keys { get; } = [];

        public void OnEntry(ReadOnlySpan<byte> key, in EntryView entry) => Keys.Add(Encoding.UTF8.GetString(key));
    }
}
