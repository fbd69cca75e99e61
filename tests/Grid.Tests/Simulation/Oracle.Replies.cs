using System.Text;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Records;
using Grid.Tests.Simulation.Stores;

namespace Grid.Tests.Simulation;

/// <content>
/// Checks replies: everything that a reply depends on is committed, and the reply shows a state that existed between the arrival of the
/// request and the reply.
/// </content>
internal sealed partial class Oracle
{
    private readonly Dictionary<object, Arrival> _arrivals = new(ReferenceEqualityComparer.Instance);

    /// <summary>Records the state of the shard when a batch reaches its primary.</summary>
    public void BeforeExecute(SimPrimary primary, object token, ReadOnlySpan<byte> request)
    {
        CheckPrimary(primary);
        Term term = _terms[primary.Core.Epoch];
        WireBatch batch = WireBatch.Read(request);
        if (batch is { Header.Number: 0, Operations: [{ Kind: OperationKind.Changes }, ..] } && world.Plan.Primary.LeasedCaches is not null)
            world.Count("CacheLeaseRequest");
        else
            Require(batch.Operations.Count <= SimClient.MaxBatchOperations, $"12: {batch} has more operations than its client allows");
        long[] depends = [.. batch.Operations.Select(operation =>
            !operation.ReadsEntry ? 0
            : operation.ReadsKeyspace ? term.Model.NewestIn(operation.Keyspace, term.End)
            : term.Model.NewestOf(operation.Keyspace, operation.Key))];
        _arrivals.Add(token, new Arrival(batch, term.End, depends, world.Steps, IsSuperseded(term.Epoch)));
    }

    /// <summary>Checks a reply as it is sent.</summary>
    public void OnReply(SimPrimary primary, object token, ReadOnlySpan<byte> reply)
    {
        if (!_arrivals.Remove(token, out Arrival? arrival))
        {
            Require(ReplyHeader.ReadStatus(reply) != BatchStatus.Ok, $"10: epoch {primary.Core.Epoch} answers a request twice");
            return;
        }

        WireBatch call = arrival.Batch;
        CheckPrimary(primary);
        ReplyHeader header = ReplyHeader.Read(reply);
        world.Count($"Reply{header.Status}");
        world.Note($"{primary.Silo.Name} answers {call}: {header.Status}");
        Require(header.Status != BatchStatus.Malformed, $"10: {call} is malformed: {ReplyHeader.ReadMessage(reply)}");

        // The reply to a long poll only wakes a blocked command, whose own attempt is checked.
        if (header.Status != BatchStatus.Ok || call.Operations is [{ Kind: OperationKind.Changes }, ..])
            return;
        CheckLeases(primary.Core.Epoch, "answers");
        Require(call.Header.Committed || !IsAbandoned(primary.Core.Record.Lineage), $"loss: epoch {primary.Core.Epoch} of a line of data that was given up answers {call}");
        long committed = primary.Core.Committed;
        Require(header.Epoch == primary.Core.Epoch, $"9: a reply of epoch {header.Epoch} in epoch {primary.Core.Epoch}");
        Term term = _terms[primary.Core.Epoch];
        List<WireResult> results = call.ReadResults(reply);
        if (header.RefusedForReplicas && call.Operations.Any(UsesStore))
            world.Count("Deferred");
        Require(results.Count == call.Operations.Count, $"10: {results.Count} results for {call}");

        // An operation behind an overdue lock is also rejected at once, and so is a write that the disk of an in-sync copy would hold up.
        bool awaitsCopy = world.Plan.FlushMs > 0
            && results is [{ Value: { } reason }] && reason.Contains("in-sync copy", StringComparison.Ordinal);

        // So is a transaction that needs a shard which has not responded to earlier ones.
        bool needsSilentShard = results is [{ Value: { } cause }] && BlamesSilentShard(primary, cause);
        if (results is [{ Status: OperationStatus.Overloaded }] && arrival.Step == world.Steps && !awaitsCopy && !needsSilentShard
            && !UsesStore(call.Operations[0]) && !term.Model.Transactions.Unfinished.Any())
            CheckRefusal(primary, call, results[0].Value);
        for (int i = 0; i < results.Count; i++)
        {
            world.Count($"Result{results[i].Status}");
            if (UsesStore(call.Operations[i]))
                continue;
            if (results[i].Status is OperationStatus.NotEnoughReplicas or OperationStatus.Overloaded or OperationStatus.Invalid or OperationStatus.Overtaken or OperationStatus.SessionExpired or OperationStatus.NotOnDisk)
                continue;
            Require(
                !arrival.WasSuperseded || call.Header.Committed || call.Operations[i].Kind is not (OperationKind.Get or OperationKind.Peek),
                $"7: {call} is answered although a later epoch had committed before it arrived");
            if (call.Header.Repeats && term.Model.Sessions.ResultOf(call.Header.Client, call.Operations[i].Number) is { } logged)
            {
                // The result can precede this request. The checks of the clients' histories decide whether it fits the call.
                world.Count(logged.At.Offset <= arrival.LogEnd ? "ResultReplayed" : "ResultLogged");
                if (term.Model.Sessions.EffectOf(call.Header.Client, call.Operations[i].Number) is null)
                {
                    CheckResult(term, call, call.Operations[i], results[i], committed);
                    continue;
                }
            }

            TrueMutation? effect = IsClearedByLaterAttempt(term, call, i, results[i], arrival)
                ? null
                : EffectOf(term, call, i, results[i], committed);
            Require(
                effect?.At.Offset <= arrival.LogEnd || arrival.DependsAtLeast[i] <= committed,
                $"9: result {i} of {call}, {results[i].Status}, depends on {arrival.DependsAtLeast[i]}, only {committed} is committed");
            CheckResult(term, call, call.Operations[i], results[i], committed);
            if (effect is null)
                CheckSeen(term, call, call.Operations[i], results[i], arrival.LogEnd, Math.Max(committed, arrival.LogEnd));
        }

        if (call.Header.Durability == WriteDurability.Persisted)
            CheckPersisted(term, call, results);
        if (call.Header.Durability != WriteDurability.Primary && results.Where((result, i) => HasChangedData(call.Operations[i], result)).Any())
            CheckEnoughMembers(primary, call);
    }

    /// <summary>The result of such an operation also depends on the database, so <see cref="StoreWorkload"/> checks it.</summary>
    private static bool UsesStore(WireOperation operation) => operation.Keyspace == StoreWorkload.Keyspace;

    private static bool HasChangedData(WireOperation operation, WireResult result) =>
        result.Status == OperationStatus.Ok && operation.IsWrite && !UsesStore(operation)
        && (operation.Kind != OperationKind.Clear || result.Number > 0);

    /// <summary>
    /// A clear of a keyspace that does not exist succeeds without a mutation, so its retry can take effect while the first reply still waits.
    /// The client ignores that reply.
    /// </summary>
    private static bool IsClearedByLaterAttempt(Term term, WireBatch call, int i, WireResult result, Arrival arrival) =>
        call.Operations[i].Kind == OperationKind.Clear && result.Number == 0
        && term.Model.Sessions.EffectOf(call.Header.Client, call.Operations[i].Number)?.At.Offset > arrival.LogEnd;

    /// <summary>
    /// Returns the mutation of a successful write, which may stem from an earlier attempt. The reply must report exactly that mutation, and
    /// only after it is safe.
    /// </summary>
    private TrueMutation? EffectOf(Term term, WireBatch call, int i, WireResult result, long committed)
    {
        WireOperation operation = call.Operations[i];
        if (result.Status != OperationStatus.Ok || !operation.IsWrite)
            return null;
        TrueMutation? effect = term.Model.Sessions.EffectOf(call.Header.Client, operation.Number);
        Require(effect is not null || operation.Kind == OperationKind.Clear, $"10: result {i} of {call} is Ok, and it took no effect");
        Require(call.Header.Durability == WriteDurability.Primary || effect is null || effect.At.Offset <= committed, $"9: result {i} of {call} tells of {effect?.At}, only {committed} is committed");
        Require(result.Version == 0 || result.Version == effect!.Version, $"10: result {i} of {call} shows version {result.Version:x}, its effect is {effect?.At}");
        Require(result.Number == effect?.Result || effect is null or { Reply: not "" }, $"10: result {i} of {call} is {result.Number}, it was {effect?.Result} at first");
        term.Readers.Reveal(effect?.At.Offset ?? 0);
        Require(effect is not { Reply: not "" } || result.Value == effect.Reply, $"19: result {i} of {call} is not the element that it popped");
        return effect;
    }

    /// <summary>Returns whether a later epoch has committed, so that the primary of this one can no longer serve linearizable reads.</summary>
    private bool IsSuperseded(long epoch) => !HasHoles && _committed.Epoch > epoch;

    /// <summary>Returns the committed writes of the clients' values, and the committed clears, in the order of the log.</summary>
    public List<KeyWrite> CommittedWrites() =>
        _committed.Epoch == 0 ? [] : _terms[_committed.Epoch].Model.Writes.FindAll(write => write.Offset <= _committed.Offset);

    private bool IsDecision(Term term, LogPosition at) =>
        world.Plan.FlushMs > 0 && term.Model.Transactions.Decisions.Values.Any(decision => decision.At == at);

    private void CheckResult(Term term, WireBatch call, WireOperation operation, WireResult result, long committed)
    {
        if (result.Version == 0)
            return;
        LogPosition at = new(EntryVersion.Epoch(result.Version), EntryVersion.Offset(result.Version));
        Require(term.Holds(at), $"9: the reply to {call} shows version {at}, which is no part of epoch {term.Epoch}");
        bool isWrite = operation.Kind is OperationKind.Set or OperationKind.Increment or OperationKind.Expire or OperationKind.WriteCommand
            && result.Status == OperationStatus.Ok;
        if (isWrite && call.Header.Durability == WriteDurability.Primary && !IsDecision(term, at))
            return;
        if (isWrite && (operation.Kind != OperationKind.WriteCommand || result.Number != 0))
            NoteWritten(term, at);
        Require(at.Offset <= committed, $"9: the reply to {call} shows version {at}, only {committed} is committed");
        TrueMutation written = _truth[at];
        if (operation.Kind == OperationKind.Get)
        {
            Require(written.ChangedKeys().Exists(changed => changed.Key == operation.Key), $"9: the reply to {call} shows {at}, which wrote {written.Key}");
            Require(written.Kind != MutationKind.Set || written.Value == result.Value, $"9: the reply to {call} shows {at} with a value that was not written there");
        }

        if (operation.Kind == OperationKind.Increment && result.Status == OperationStatus.Ok)
            Require(written.Value == result.Number.ToString(), $"9: the reply to {call} counts {result.Number}, {at} wrote {written.Value}");
        if (isWrite && at.Offset > _acknowledged.Offset)
            NoteAcknowledged(at);
    }

    /// <summary>Checks linearizability within the term: the result must have been true at some time during the request.</summary>
    private void CheckSeen(Term term, WireBatch call, WireOperation operation, WireResult result, long from, long to)
    {
        switch (operation.Kind, result.Status)
        {
            case (OperationKind.Scan, _):
                CheckScan(term, call, operation, result.Packed!, from, to);
                return;
            case (OperationKind.Statistics, _):
                long entries = KeyspaceCounts.Read(result.Packed).Entries;
                Require(term.Times.Had(operation.Keyspace, entries, from, to), $"9: the reply to {call} counts {entries} entries of {operation.Keyspace}, which it never had between {from} and {to}");
                return;
            case (OperationKind.Clear or OperationKind.ReadCommand or OperationKind.WriteCommand, _):
            case (OperationKind.Set or OperationKind.Increment or OperationKind.Expire, OperationStatus.Ok):
                return;
        }

        // A successful delete leaves no entry, and with primary-only durability it may not be committed yet.
        bool deleted = operation.Kind == OperationKind.Delete && result.Status == OperationStatus.Ok;
        ulong version = deleted ? 0 : result.Version;
        to = deleted ? term.End : to;
        Require(
            term.Times.Was(operation.Keyspace, operation.Key, from, to, state => state.Version == version),
            $"9: the reply to {call}, {operation.Kind} {operation.Keyspace}/{operation.Key} {result.Status}, shows version {version:x}, which it never had between {from} and {to} of epoch {term.Epoch}");
    }

    private void CheckScan(Term term, WireBatch call, WireOperation operation, byte[] packed, long from, long to)
    {
        ScanPageReader page = new(packed);
        HashSet<string> seen = [];
        while (page.TryRead(out ReadOnlySpan<byte> bytes, out _, out ulong version, out _))
        {
            string key = Encoding.UTF8.GetString(bytes);
            Require(seen.Add(key), $"9: {call} scans {key} twice");
            Require(
                term.Times.Was(operation.Keyspace, key, from, to, state => state.Version == version),
                $"9: {call} scans {key} with version {version:x}, which it never had between {from} and {to}");
        }

        if (!page.Done)
            return;
        foreach (string key in term.Times.KeysOf(operation.Keyspace).Where(key => !seen.Contains(key)))
            Require(term.Times.Was(operation.Keyspace, key, from, to, state => state.Version == 0 || state.Expiry != 0), $"9: {call} scans all of {operation.Keyspace} and misses {key}");
    }

    /// <summary>
    /// Checks that a replicated write succeeds only while every set that the record may contain has the required number of members.
    /// </summary>
    private void CheckEnoughMembers(SimPrimary primary, WireBatch call)
    {
        foreach (ShardRecord record in world.Store.MayLand(shard).Append(world.Store.Current(shard)))
        {
            if (record.Epoch == primary.Core.Epoch)
                Require(record.Members.Count() >= primary.Options.MinInSync, $"in-sync: {call} succeeds while the record may hold {record}, with fewer than {primary.Options.MinInSync} members");
        }
    }

    public static bool IsWrite(OperationKind kind) =>
        kind is OperationKind.Set or OperationKind.Delete or OperationKind.Increment or OperationKind.Expire or OperationKind.Clear
            or OperationKind.WriteCommand;

    /// <summary>The state of the shard when a request arrived.</summary>
    private sealed record Arrival(WireBatch Batch, long LogEnd, long[] DependsAtLeast, long Step, bool WasSuperseded);
}
