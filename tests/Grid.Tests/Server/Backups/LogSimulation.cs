using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Transactions;
using Grid.Server.Backups;
using Grid.Server.Backups.Continuous;
using Grid.Server.Restores;
using Grid.Silo.Cuts;
using Microsoft.Extensions.Time.Testing;

namespace Grid.Tests.Server.Backups;

/// <summary>
/// Runs two-phase commits with real records between the reads of a continuous backup. Reads are lost, cut short and duplicated, epochs
/// change, and the backup restarts. Each transaction writes one key in each of its shards. Another client writes numbered keys, each
/// after the previous one is committed. The holds of a cut expire early, and its calls fail.
/// </summary>
internal sealed class LogSimulation(int seed) : IDisposable
{
    private const int Shards = 4;
    private const int Staging = 1;

    private readonly Random _random = new(seed);
    private readonly List<Transfer> _all = [];
    private readonly List<Transfer> _running = [];
    private readonly bool[] _isHeld = new bool[Shards];
    private int _sequence;

    /// <summary>Whether the rounds have no cuts, like those that version 0.5.0 has stored.</summary>
    public bool HasOldSilo { get; init; }

    /// <summary>Whether a restore must have the numbered keys without a gap.</summary>
    public bool DemandsOrder { get; init; } = true;

    /// <summary>The number of checked restores that ended at a cut.</summary>
    public int CausalRestores { get; private set; }

    public LogRig Rig { get; } = new(Shards);

    public async Task RunAsync(int rounds)
    {
        // The staging keyspace is created in the log for some seeds, and before the backup for the others.
        if (seed % 2 == 0)
            await Rig.BackUpAsync();
        for (int shard = 0; shard < Shards; shard++)
            Rig.Cluster.Write(shard, static log => Mutation.WriteCreateKeyspace(log, Staging, StagingKeyspace.Name));
        CausalCut cuts = new(ReadCommittedAsync, new FakeTimeProvider());
        string[] silos = [.. Enumerable.Range(0, Shards).Select(static shard => $"{shard}")];
        for (int round = 1; round <= rounds; round++)
        {
            DateTimeOffset began = Rig.Now = Rig.Now.AddSeconds(1);
            BackupCursor[]? cut = HasOldSilo ? null : await cuts.FindAsync(silos, Shards);
            Array.Clear(_isHeld);
            Rig.Read(began, cut, cursors => ReadWithFaults(cursors, cut), HasOldSilo);
            if (_random.Next(4) == 0)
                Rig.Upload();
            if (round % 16 == 3)
                await Rig.BackUpAsync(ReachCut);
            if (round > 3 && _random.Next(15) == 0)
            {
                Rig.Restart();
                Rig.Now = Rig.Now.AddSeconds(_random.Next(20));
            }
        }

        Rig.Upload();
    }

    /// <summary>Restores random times, and returns the first violation or null.</summary>
    /// <param name="restores">The number of times.</param>
    /// <param name="mutate">Replaces the cut of a shard's log, to show that the checks can fail.</param>
    public async Task<string?> CheckAsync(int restores, Func<ShardLog, ShardCut>? mutate = null)
    {
        ImmutableList<TimeRange> ranges = (await BackupTesting.CatalogAsync(Rig.Store)).Timeline.Ranges;
        for (int i = 0; i < restores; i++)
        {
            TimeRange range = ranges[_random.Next(ranges.Count)];
            DateTimeOffset time = range.From + ((range.To - range.From) * _random.NextDouble());
            DateTimeOffset reached = default;
            HashSet<string> lines = [.. await BackupTesting.RestoreAsync(Rig.Store, number: null, time, OnLoaded)];
            foreach (Transfer transfer in _all)
            {
                int parts = transfer.Shards.Count(shard => lines.Contains($"all/{transfer.Id.Number}.{shard}=x"));
                if (parts != 0 && parts != transfer.Shards.Length)
                    return $"{transfer.Id} is torn at {time:O}";
                if (parts != 0 && !(transfer.Decided <= time))
                    return $"{transfer.Id} was not committed by {time:O}";
                if (parts == 0 && (transfer.Decided < reached.AddSeconds(-1) || transfer.Decided < time - SegmentBuilder.MaxLag))
                    return $"{transfer.Id} is missing at {time:O}";
            }

            int numbered = lines.Count(static line => line.StartsWith("all/#", StringComparison.Ordinal));
            if (DemandsOrder && !Enumerable.Range(0, numbered).All(number => lines.Contains($"all/#{number}=x")))
                return $"a write lacks an earlier one at {time:O}";

            void OnLoaded(RestoreData data)
            {
                reached = data.Reached!.Value;
                CausalRestores += data.IsCausal ? 1 : 0;
                for (int shard = 0; mutate is not null && shard < Shards; shard++)
                    data.LogOf(shard)!.Cut = mutate(data.LogOf(shard)!);
            }
        }

        return null;
    }

    public void Dispose() => Rig.Dispose();

    private static byte[] Encode(Action<PooledBuffer> write)
    {
        PooledBuffer buffer = PooledBuffer.Rent(64);
        write(buffer);
        byte[] bytes = buffer.Span.ToArray();
        buffer.Release();
        return bytes;
    }

    private static byte[] DataOf(TransactionId id, int shard) => Encode(buffer =>
        new KeyChange { Kind = KeyChangeKind.Set, Key = Encoding.ASCII.GetBytes($"{id.Number}.{shard}"), Body = "x"u8 }.Write(buffer));

    private Task<Dictionary<int, BackupCursor>> ReadCommittedAsync(string silo, int holdMs)
    {
        int shard = int.Parse(silo, CultureInfo.InvariantCulture);
        if (_random.Next(6) == 0)
            _isHeld[_random.Next(Shards)] = false;
        Advance();
        if (_random.Next(80) == 0)
            return Task.FromException<Dictionary<int, BackupCursor>>(new TimeoutException());
        _isHeld[shard] = holdMs > 0;
        bool hasPrimary = _random.Next(80) > 0;
        return Task.FromResult<Dictionary<int, BackupCursor>>(hasPrimary ? new() { [shard] = Rig.Cluster.HeadOf(shard).Committed } : []);
    }

    private IEnumerable<BackupLogReply> ReadWithFaults(BackupCursor?[] cursors, BackupCursor[]? cut)
    {
        foreach (int shard in Enumerable.Range(0, Shards).Append(_random.Next(Shards)).OrderBy(_ => _random.Next()))
        {
            Advance();
            int maxBytes = _random.Next(15) == 0 ? 100 : 1 << 20;
            if (_random.Next(25) > 0)
                yield return Rig.Cluster.ReadLog(shard, cursors, maxBytes, cut);
        }
    }

    /// <summary>A consistent cut has no decided transaction that is unresolved, but it can have prepare records.</summary>
    private void ReachCut()
    {
        Advance();
        while (_running.Find(static transfer => transfer.Decided is not null) is { } decided)
            Continue(decided);
    }

    private void Advance()
    {
        Rig.Cluster.Epoch += _random.Next(30) == 0 ? 1 : 0;
        for (int steps = _random.Next(8); steps > 0; steps--)
        {
            if (_running.Count < 3)
            {
                int[] shards = [.. Enumerable.Range(0, Shards).OrderBy(_ => _random.Next()).Take(_random.Next(2, 4))];
                _all.Add(new Transfer(new TransactionId(shards[0], (ulong)_all.Count), shards, Aborts: _random.Next(5) == 0));
                _running.Add(_all[^1]);
            }

            Continue(_running[_random.Next(_running.Count)]);
            int target = _random.Next(Shards);
            if (!_isHeld[target])
                Rig.Cluster.Set(target, $"#{_sequence++}", "x");
        }
    }

    private void Continue(Transfer transfer)
    {
        Rig.Now = Rig.Now.AddMilliseconds(1);
        (TransactionId id, int[] shards, bool aborts) = transfer;
        int step = transfer.Steps + 1;
        int shard = shards[step % shards.Length];
        if (_isHeld[shard])
            return;
        transfer.Steps = step;
        if (step < shards.Length)
        {
            byte[] record = Encode(buffer => new PrepareRecord { Changes = DataOf(id, shard) }.Write(buffer));
            transfer.Parts.Add(new PreparedPart(shard, Log(shard, id, [], TransactionRecordKind.Prepare, record)));
        }
        else if (step == 2 * shards.Length)
        {
            if (!aborts)
                Log(shard, id, [], TransactionRecordKind.Decision, record: null);
            _running.Remove(transfer);
        }
        else if (step > shards.Length)
        {
            Log(shard, id, aborts ? [] : DataOf(id, shard), TransactionRecordKind.Prepare, record: null);
        }
        else if (!aborts)
        {
            Log(shard, id, DataOf(id, shard), TransactionRecordKind.Decision, Encode(new DecisionRecord(false, 0, [.. transfer.Parts]).Write));
            transfer.Decided = Rig.Now;
        }
    }

    /// <summary>Logs changes together with the creation of a record, or with its deletion.</summary>
    private ulong Log(int shard, TransactionId id, byte[] data, TransactionRecordKind kind, byte[]? record)
    {
        byte[] step = Encode(buffer => new KeyChange
        {
            Kind = record is null ? KeyChangeKind.Delete : KeyChangeKind.Set,
            Keyspace = Staging,
            Key = id.WriteKey(new byte[TransactionId.KeyLength], kind),
            Body = record,
        }.Write(buffer));
        return Rig.Cluster.Write(shard, log => Mutation.WriteCompound(log, Staging, 0, [.. data, .. step], default, 0, []));
    }

    /// <summary>A transaction whose home is the first of its shards.</summary>
    private sealed record Transfer(TransactionId Id, int[] Shards, bool Aborts)
    {
        public List<PreparedPart> Parts { get; } = [];

        public int Steps { get; set; }

        public DateTimeOffset? Decided { get; set; }
    }
}
