using Grid.Replication.Primary;
using Grid.Replication.Records;

namespace Grid.Tests.Simulation;

/// <summary>
/// A simulated store of shard records, with slow writes and lost replies. Compare-and-set uses the previous version's nonce.
/// </summary>
internal sealed class RecordStore
{
    private readonly World _world;
    private readonly ShardRecord[] _records;
    private readonly List<Write> _inFlight = [];

    public RecordStore(World world)
    {
        _world = world;
        _records = [.. Enumerable.Range(0, world.Plan.Shards).Select(shard => ShardRecord.Fresh(shard, world.Random.NextGuid(), world.Random.NextGuid()))];
    }

    /// <summary>The number of reads and write attempts so far.</summary>
    public long Operations { get; private set; }

    public ShardRecord Current(int shard) => _records[shard];

    /// <summary>Returns the writes that may still take effect. Called after every step, so the usual empty case is kept cheap.</summary>
    public ShardRecord[] MayLand(int shard)
    {
        List<ShardRecord>? found = null;
        foreach (Write write in _inFlight)
        {
            if (write.Record.Shard == shard && write.Expected == _records[shard].Nonce)
                (found ??= []).Add(write.Record);
        }

        return found?.ToArray() ?? [];
    }

    public void Read(SimSilo? from, int shard, Action<ShardRecord> done)
    {
        Operations++;
        _world.After(Delay(), null, () =>
        {
            ShardRecord read = _records[shard];
            _world.After(Delay(), from, () => done(read));
        });
    }

    /// <summary>
    /// Performs a compare-and-set and calls <paramref name="done"/> when the outcome is known. An unanswered write is resent unchanged; the
    /// nonce shows whether either attempt took effect.
    /// </summary>
    public void CompareAndSet(SimSilo from, ShardRecord record, Guid expected, Func<bool> stillWanted, Action<RecordOutcome, ShardRecord> done)
    {
        bool known = false;
        Attempt();

        void Attempt()
        {
            if (known || !stillWanted())
                return;
            Operations++;
            Write write = new(record, expected);
            _inFlight.Add(write);
            long delay = _world.Chaos && _world.Random.Chance(_world.Plan.RecordSlow) ? _world.Random.Between(100, 1500) * 1000L : Delay();
            _world.After(delay, null, () =>
            {
                _inFlight.Remove(write);
                Land(write);
                ShardRecord current = _records[record.Shard];
                bool lost = _world.Chaos && _world.Random.Chance(_world.Plan.RecordSlow / 2);
                if (!lost)
                    _world.After(Delay(), from, () => Settle(current.Nonce == record.Nonce ? RecordOutcome.Written : RecordOutcome.Conflict, current));
            });
            _world.After(300_000, from, () =>
            {
                if (known)
                    return;
                if (_world.Plan.Broken.HasFlag(RuntimeBug.TreatsTimeoutsAsFailures))
                    Settle(RecordOutcome.Conflict, _records[record.Shard]);
                else
                    Attempt();
            });
        }

        void Settle(RecordOutcome outcome, ShardRecord current)
        {
            if (known)
                return;
            known = true;
            if (stillWanted())
                done(outcome, current);
        }
    }

    private void Land(Write write)
    {
        ShardRecord current = _records[write.Record.Shard];
        if (current.Nonce != write.Expected)
            return;
        _records[write.Record.Shard] = write.Record;
        _world.Note($"record: {write.Record}");
        _world.Touch(write.Record.Shard);
        _world.Oracles[write.Record.Shard].OnRecord(current, write.Record);
    }

    private long Delay() => _world.Random.Between(200, 5000);

    private sealed record Write(ShardRecord Record, Guid Expected);
}
