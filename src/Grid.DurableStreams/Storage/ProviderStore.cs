using System.IO.Hashing;
using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.Client.TypeChanges;

namespace Grid.DurableStreams.Storage;

/// <summary>The keyspace of one provider: its settings, silos and dead letters. Thread-safe.</summary>
internal sealed class ProviderStore
{
    private const int MaxNameLength = 100;
    private const string PartitionsField = "partitions";
    private const string DurabilityField = "durability";
    private const string AwaitedField = "for";

    private static readonly TimeSpan WaitLifetime = TimeSpan.FromMinutes(1);

    private readonly IKeyspace _keyspace;
    private readonly IKeyspace<string, byte[]> _values;
    private readonly GridHash<string, int> _settings;

    public ProviderStore(IGrid grid, string name, Durability durability)
    {
        KeyspaceOptions options = new() { Durability = durability, ReadMode = ReadMode.Linearizable };
        Name = name;
        _keyspace = grid.GetKeyspace(DurableStreamAdmin.KeyspacePrefix + name, options);
        _values = grid.GetKeyspace<string, byte[]>(_keyspace.Name, options);
        _settings = _keyspace.GetHash<string, int>($"{{{name}}}:settings");
        Silos = _keyspace.GetSet<string>($"{{{name}}}:silos");
        DeadLetters = _keyspace.GetStream<byte[]>($"{{{name}}}:dead");
        GrainTypes = new GrainTypeStore(_keyspace.GetHash<string, byte[]>($"{{{name}}}:types"), DeadLetters);
        Quarantine = new ClaimKey(_values, $"{{{name}}}:quarantine", DeadLetters);
    }

    public string Name { get; }

    public TypeGuard TypeGuard => Keyspace.GuardOf(_keyspace);

    /// <summary>The addresses of the silos that run the provider.</summary>
    public GridSet<string> Silos { get; }

    public GridStream<byte[]> DeadLetters { get; }

    public GrainTypeStore GrainTypes { get; }

    /// <summary>The silo that is sending a call which may crash its consumer.</summary>
    public ClaimKey Quarantine { get; }

    public static void ValidateName(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        if (name.Length > MaxNameLength || !name.All(static c => char.IsAsciiLetterOrDigit(c) || c is '.' or '_' or '-' or ':'))
        {
            throw new ArgumentException(
                $"'{name}' is not a name for durable streams. Use 1 to {MaxNameLength} ASCII letters, digits and . _ - :", nameof(name));
        }
    }

    /// <summary>Returns the partition of a stream. Stored data depends on this function.</summary>
    public static int PartitionOf(StreamId stream, int partitions) => (int)(XxHash3.HashToUInt64(stream.FullKey.Span) % (ulong)partitions);

    /// <summary>Returns the number that stands for a stream in quotas and trim marks. Stored data depends on this function.</summary>
    public static long HashOf(StreamId stream) => (long)XxHash3.HashToUInt64(stream.FullKey.Span, seed: stream.Namespace.Length + 1);

    public PartitionStore GetPartition(int index) => new(_keyspace, _values, Name, index);

    /// <summary>Stores the number of partitions if the provider is new.</summary>
    /// <exception cref="OrleansConfigurationException">The provider has another number of partitions.</exception>
    public async Task CheckPartitionsAsync(int partitions, CancellationToken token)
    {
        GridBatch batch = DrainingBatch.Start(DeadLetters);
        batch.Add(_settings, settings => settings.TryAddAsync(PartitionsField, partitions));
        GridBatchValue<GridValue<int>> stored = batch.Add(_settings, static settings => settings.GetAsync(PartitionsField));
        await batch.ExecuteAsync(default, token).ConfigureAwait(false);
        if (stored.Value.Value != partitions)
        {
            throw new OrleansConfigurationException(
                $"Durable streams '{Name}' have {stored.Value.Value} partitions, but {nameof(DurableStreamOptions.PartitionCount)} is " +
                $"{partitions} here. The number cannot change: set it to {stored.Value.Value}, or use another provider name.");
        }
    }

    /// <summary>Adds a silo, and stores the durability for callers that have no options.</summary>
    public async Task RegisterAsync(string silo, Durability durability, CancellationToken token)
    {
        GridBatch batch = DrainingBatch.Start(DeadLetters);
        batch.Add(_settings, settings => settings.SetAsync(DurabilityField, (int)durability));
        batch.Add(Silos, silos => silos.AddAsync(silo));
        await batch.ExecuteAsync(default, token).ConfigureAwait(false);
    }

    public async Task AddDeadLetterAsync(StoredDeadLetter letter, CancellationToken token)
    {
        // Another shard deletes the event next, and a power failure must not keep only that step.
        try
        {
            await AddAsync(new CallOptions { Durability = Durability.Persisted }).ConfigureAwait(false);
        }
        catch (GridNotPersistedException)
        {
            // A cluster without disks, or with a failing one, must continue to deliver.
            await AddAsync(default).ConfigureAwait(false);
        }

        async Task AddAsync(CallOptions options)
        {
            GridBatch batch = DrainingBatch.Start(DeadLetters);
            batch.Add(DeadLetters, letters => letters.AppendAsync(letter.Encode()));
            await batch.ExecuteAsync(options, token).ConfigureAwait(false);
        }
    }

    /// <summary>Reads the settings. A provider that was never used has no partitions.</summary>
    public async Task<(int Partitions, Durability Durability)> ReadSettingsAsync(CancellationToken token)
    {
        GridValue<int>[] values = await _settings.GetManyAsync([PartitionsField, DurabilityField], default, token).ConfigureAwait(false);
        return (values[0].OrElse(0), (Durability)values[1].OrElse((int)Durability.Replicated));
    }

    /// <summary>Records for a short time that a handler of one stream needs to publish to another, which is full.</summary>
    public async Task SetAwaitedAsync(long stream, long awaited)
    {
        GridBatch batch = DrainingBatch.Start(DeadLetters);
        batch.Add(WaitOf(stream), wait => wait.SetAsync(AwaitedField, awaited));
        batch.Add(WaitOf(stream), static wait => wait.ExpireAsync(WaitLifetime));
        await batch.ExecuteAsync().ConfigureAwait(false);
    }

    public async Task<long?> GetAwaitedAsync(long stream) =>
        (await WaitOf(stream).GetAsync(AwaitedField).ConfigureAwait(false)).TryGet(out long awaited) ? awaited : null;

    private GridHash<string, long> WaitOf(long stream) => _keyspace.GetHash<string, long>($"{{{Name}}}:wait:{stream:x16}");
}
