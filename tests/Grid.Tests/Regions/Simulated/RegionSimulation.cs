using System.Text;
using Grid.Commands.Following;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Replication.Regions;
using Grid.Storage;
using Grid.Storage.Snapshots;
using Xunit;

namespace Grid.Tests.Regions.Simulated;

/// <summary>
/// A follower of a source that fails over and loses its backlog. The follower crashes between any two groups. The exporter, the order, the
/// positions, the comparison and the changes are the real ones. It asserts invariants R1 to R4 of src/docs/internals/following.md.
/// </summary>
internal sealed class RegionSimulation : IDisposable
{
    private const int Shards = 3;
    private const int Steps = 700;
    private const int MaxFinalSteps = 5000;

    private readonly Random _random;
    private readonly PagePool _pages = new();
    private readonly ModelSource _source;
    private readonly ModelShard[] _follower;
    private readonly byte[][] _stored = [.. Enumerable.Repeat<byte[]>([], Shards)];
    private readonly LogCursor?[] _cursors = new LogCursor?[Shards];
    private readonly Queue<byte[]> _deliveries = new();
    private readonly HashSet<int> _lost = [];
    private readonly LogExporter _exporter;

    /// <summary>Whether anything happens that a follower cannot resume from.</summary>
    private readonly bool _losesHistory;
    private ChangeOrder _order = null!;
    private bool _isComplete;
    private bool _isSourceFrozen;
    private int _syncs;

    public RegionSimulation(int seed)
    {
        _random = new Random(seed);
        _losesHistory = seed % 2 == 0;
        _source = new ModelSource(Shards, _pages, _random) { MovesIntoFollowed = _losesHistory };
        _follower = [.. Enumerable.Range(0, Shards).Select(shard => new ModelShard(shard, _pages, _random))];
        _exporter = new LogExporter(ModelShard.Followed.Contains) { MaxRunBytes = _random.Next(1, 600) };
    }

    public void Run()
    {
        Restart();
        for (int step = 0; step < Steps; step++)
        {
            _source.Step();
            InjectFault();
            StepFollower(mayCrash: true);
        }

        // A planned switch.
        ulong[] cut = _source.TakeCut();
        _isSourceFrozen = true;

        // A shard with another mark has the same version, so the follower must have heard from each since the freeze.
        _source.Tick();
        for (int step = 0; !_isComplete || !_order.HasReached(cut) || _order.Queues.Any(queue => queue!.CompleteAtMs < _source.NowMs); step++)
        {
            Check(step < MaxFinalSteps, "R4: the follower does not catch up.");
            StepFollower(mayCrash: false);
        }

        foreach ((ModelShard source, ModelShard follower) in _source.Shards.Zip(_follower))
        {
            Check(source.ReadLedger().SequenceEqual(follower.ReadLedger()), "R1: the ledgers differ.");
            Check(source.DescribeData(ModelSource.DataKeys) == follower.DescribeData(ModelSource.DataKeys), "R1: the data differs.");
            Check(follower.Copy.Store.Find(ModelShard.Unfollowed)!.Entries == 0, "R1: a keyspace was copied that is not followed.");
        }

        Check(_losesHistory || _syncs <= Shards, "R4: a shard was synced again although the source had its position.");
    }

    public void Dispose()
    {
        _source.Dispose();
        Array.ForEach(_follower, static shard => shard.Dispose());
    }

    private static void Check(bool holds, string violation)
    {
        if (!holds)
            Assert.Fail(violation);
    }

    private void InjectFault()
    {
        int shard = _random.Next(Shards);
        switch (_random.Next(400))
        {
            case < 12:
                _source.FailOver(shard);
                break;
            case < 16:
                Restart();
                break;
            case 16 when _losesHistory:
                _source.Shards[shard].Copy.Log.DropBefore(_source.Shards[shard].Copy.Applied + 1, bytesKept: 0);
                break;
            case 17 when _losesHistory:
                // A restored disk can have other data at the same position.
                ModelShard restored = _source.Shards[shard];
                restored.Commit();
                Keyspace data = restored.Copy.Store.Find(ModelShard.Data)!;
                foreach (byte[] key in Enumerable.Range(0, ModelSource.DataKeys).Select(BitConverter.GetBytes))
                    data.SetExpiry(key, KeyHash.Compute(key), _source.NowMs, restored.Version);
                _source.Marks[shard]++;
                break;
        }
    }

    /// <summary>Begins a run, as <c>ChangeStream</c> does.</summary>
    private void Restart()
    {
        _order = new ChangeOrder(Shards) { MaxPartBytes = _random.Next(1, 400), MaxBatchBytes = _random.Next(1, 1000) };
        _deliveries.Clear();
        _lost.Clear();
        Array.Clear(_cursors);
        if (!_isComplete)
            _order.Loosen();
        for (int shard = 0; shard < Shards; shard++)
            Start(shard);
    }

    private void Start(int shard)
    {
        SourcePosition position = SourcePosition.Read(_stored[shard]);
        if (!position.IsValid)
        {
            _lost.Add(shard);
            return;
        }

        _order.Start(shard, position);
        _cursors[shard] = position.ToCursor(shard);
    }

    private void StepFollower(bool mayCrash)
    {
        // Shard 0 is polled rarely, so that the streams are far apart.
        for (int shard = 0; shard < Shards; shard++)
        {
            if (_random.Next(shard == 0 ? 12 : 2) == 0)
                Poll(shard);
        }

        for (int count = _random.Next(4); count > 0 && _deliveries.TryDequeue(out byte[]? delivery); count--)
            ChangeRun.ReadAll(delivery).ForEach(Receive);
        if (_lost.Count > 0 && _random.Next(8) == 0)
            Sync(_lost.Min());
        else if (_order.NeedsCut && !_order.Queues.Contains(null) && _random.Next(8) == 0)
            _order.SetCut(_source.TakeCut());
        if (_random.Next(3) == 0)
            Apply(mayCrash);
    }

    private void Poll(int shard)
    {
        if (_cursors[shard] is not { } cursor)
            return;
        ModelShard primary = _source.Shards[shard];
        PooledBuffer runs = PooledBuffer.Rent(256);

        // A new primary knows a lower committed offset until its barrier is committed.
        long committed = primary.Copy.Applied - (EntryVersion.Epoch(primary.Version) < primary.Epoch ? 1 : 0);
        _exporter.Read(primary.Copy, new PrimaryState(_source.Marks[shard], primary.Epoch, committed, _source.NowMs), cursor, runs);
        _deliveries.Enqueue(runs.Span.ToArray());
        foreach (ChangeRun run in ChangeRun.ReadAll(runs.Memory))
            _cursors[shard] = run.IsLost ? null : cursor with { After = run.Last, Prepares = [] };
        runs.Release();
    }

    private void Receive(ChangeRun run)
    {
        if (!run.IsLost)
        {
            _order.Add(run);
            return;
        }

        _order.Stop(run.Shard);
        _lost.Add(run.Shard);
    }

    private void Apply(bool mayCrash)
    {
        List<ShardPart>[] groups = [.. _order.Take(savesAll: _random.Next(20) == 0)];
        _random.Shuffle(groups);
        foreach (List<ShardPart> group in groups)
        {
            if (mayCrash && _random.Next(30) == 0)
            {
                Restart();
                return;
            }

            Check(group.TrueForAll(part => part.Cleared is null || (group.Count == 1 && part.Changes.Count == 0)), "A clear is not alone.");
            group.ForEach(Apply);
            CheckPromotion();
        }

        if (!_isComplete && _order.IsConsistent)
        {
            _isComplete = true;
            CheckPromotion();
        }
    }

    private void Apply(ShardPart part)
    {
        ModelShard shard = _follower[part.Shard];
        if (part.Cleared is { } keyspace)
            shard.Append(log => Mutation.WriteClear(log, shard.IdOf(keyspace)));
        Apply(shard, part.Changes);
        _stored[part.Shard] = part.Position.ToArray();
    }

    private static void Apply(ModelShard shard, List<ReadOnlyMemory<byte>> changes)
    {
        try
        {
            shard.Commit(shard.Evaluate(call => changes.ForEach(list => ChangeCommand.Apply(call, list.Span, demand: static _ => { }))));
        }
        catch (Grid.Commands.Transactions.CommandException misfit)
        {
            Assert.Fail($"R1: {misfit.Message}");
        }
    }

    /// <summary>Checks what a forced promotion would keep and report now.</summary>
    private void CheckPromotion()
    {
        List<int>[] ledgers = _isComplete ? [.. _follower.Select(static shard => shard.ReadLedger())] : [];
        HashSet<int>[] present = [.. ledgers.Select(static ledger => ledger.ToHashSet())];
        Check(ledgers.Sum(static ledger => ledger.Count) == present.Sum(static set => set.Count), "R1: a write was applied twice.");
        long completeAtMs = _stored.Min(static position => SourcePosition.Read(position).CompleteAtMs);
        foreach (LedgerWrite write in _isComplete ? _source.Writes : [])
        {
            int applied = write.Shards.Count(shard => present[shard].Remove(write.Number));
            Check(applied == 0 || applied == write.Shards.Length, "R2: a transaction is partly applied.");
            Check(applied == write.Shards.Length || write.AtMs >= completeAtMs, "R3: a write is missing that a promotion would not report.");
        }

        Check(Array.TrueForAll(present, static rest => rest.Count == 0), "R1: a transaction was applied that the source did not commit.");
    }

    /// <summary>Repairs a shard as <c>ShardSync</c> does, while the source is written.</summary>
    private void Sync(int shard)
    {
        (_isComplete, _stored[shard]) = (false, []);
        _syncs++;
        _order.Loosen();
        (ModelShard source, ModelShard follower, ulong salt) = (_source.Shards[shard], _follower[shard], (ulong)_random.NextInt64());
        source.Commit();
        SourcePosition position = new(_source.Marks[shard], source.Version, _source.NowMs, []);
        using RandomAccessSnapshot theirs = new(source.Copy.Store, source.Copy.Store.LastVersion);
        foreach (RangePage page in ModelShard.Followed.SelectMany(keyspace => RangePage.Cover(keyspace, _random.Next(300))))
            Repair(page, new ContentReader(theirs, salt) { MaxStringBytes = 60 }, follower, salt);
        _stored[shard] = position.ToArray();
        _lost.Remove(shard);
        Start(shard);
    }

    private void Repair(RangePage page, ContentReader theirs, ModelShard follower, ulong salt)
    {
        using RandomAccessSnapshot snapshot = new(follower.Copy.Store, follower.Copy.Store.LastVersion);
        ContentReader ours = new(snapshot, salt);
        (ulong[] left, ulong[] right, List<EntryPrint> own) = (new ulong[page.Count], new ulong[page.Count], []);
        Interleave(theirs.Digest(page, left).Concat(ours.Digest(page, right)));
        bool[] different = [.. left.Zip(right, static (one, other) => one != other)];
        Interleave(ours.List(page, different, own));
        HashSet<ulong> known = [.. own.Select(static entry => entry.Fingerprint)];
        (PooledBuffer deletes, PooledBuffer entries) = (PooledBuffer.Rent(256), PooledBuffer.Rent(256));
        Interleave(theirs.Send(page, different, known, entries));
        foreach (EntryPrint entry in own.Where(entry => known.Contains(entry.Fingerprint)))
            new NamedChange(Encoding.UTF8.GetBytes(page.Keyspace), new KeyChange { Kind = KeyChangeKind.Delete, Key = entry.Key }).Write(deletes);
        Apply(follower, [deletes.Memory, entries.Memory]);
        deletes.Release();
        entries.Release();
    }

    private void Interleave(IEnumerable<bool> steps)
    {
        foreach (bool _ in steps)
        {
            if (!_isSourceFrozen)
                _source.Step();
        }
    }
}
