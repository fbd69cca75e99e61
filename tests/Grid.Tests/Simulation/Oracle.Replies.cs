using System.Text;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Records;

namespace Grid.Tests.Simulation;

/// <content>
/// Checks replies: everything that a reply depends on is committed, and the reply shows a state that existed between the arrival of the
/// request and the reply.
/// </content>
internal sealed partial class Oracle
{
    private readonly Dictionary<(long Epoch, ClientTry Try), Arrival> _arrivals = [];
    private readonly HashSet<(ulong Client, long Number)> _toldNothing = [];
    private readonly Dictionary<LogPosition, (ulong Client, long Number)> _operationAt = [];

    public void BeforeExecute(SimPrimary primary, ClientTry attempt)
    {
        CheckPrimary(primary);
        if (!_terms.TryGetValue(primary.Core.Epoch, out Term? term) || _arrivals.ContainsKey((term.Epoch, attempt)))
            return;
        long[] depends = [.. attempt.Call.Operations.Select(operation =>
            !operation.Looks ? 0 : operation.LooksAtAll ? term.Model.NewestIn(operation.Keyspace, term.End) : term.Model.NewestOf(operation.Keyspace, operation.Key))];
        _arrivals[(term.Epoch, attempt)] = new Arrival(term.End, depends, world.Steps);
    }

    /// <summary>Checks a reply as it is sent.</summary>
    public void OnReply(SimPrimary primary, ClientTry attempt, byte[] reply)
    {
        ClientCall call = attempt.Call;
        CheckPrimary(primary);
        ReplyHeader header = ReplyHeader.Read(reply);
        if (header.Status != BatchStatus.Ok)
            return;
        CheckLeases(primary.Core.Epoch, "answers");
        Require(call.Committed || !IsGivenUp(primary.Core.Record.Lineage), $"loss: epoch {primary.Core.Epoch} of a line of data that was given up answers {call}");
        _arrivals.Remove((primary.Core.Epoch, attempt), out Arrival? arrival);
        long committed = primary.Core.Committed;
        Require(header.Epoch == primary.Core.Epoch, $"9: a reply of epoch {header.Epoch} in epoch {primary.Core.Epoch}");
        Term term = _terms[primary.Core.Epoch];
        List<SimResult> results = call.ReadResults(reply);
        Require(results.Count == call.Operations.Count, $"10: {results.Count} results for {call}");
        if (results.Count == 1 && results[0].Status == OperationStatus.Overloaded && arrival?.Step == world.Steps)
            CheckRefusal(primary, call);
        for (int i = 0; i < results.Count; i++)
        {
            if (results[i].Status is OperationStatus.NotEnoughReplicas or OperationStatus.Overloaded or OperationStatus.Invalid or OperationStatus.Overtaken or OperationStatus.SessionExpired or OperationStatus.NotOnDisk)
                continue;
            TrueMutation? effect = IsClearedByLaterAttempt(term, attempt, i, results[i], arrival)
                ? null
                : EffectOf(term, call, i, results[i], committed);
            Require(
                arrival is null || effect?.At.Offset <= arrival.LogEnd || arrival.DependsAtLeast[i] <= committed,
                $"9: result {i} of {call}, {results[i].Status}, depends on {arrival?.DependsAtLeast[i]}, only {committed} is committed");
            CheckResult(term, call, call.Operations[i], results[i], committed);
            if (arrival is not null && effect is null)
                CheckSeen(term, call, call.Operations[i], results[i], arrival.LogEnd, Math.Max(committed, arrival.LogEnd));
        }

        if (call.Durability == WriteDurability.Persisted)
            CheckPersisted(term, call, results);
        if (call.Durability != WriteDurability.Primary && results.Where((result, i) => result.Status == OperationStatus.Ok && IsWrite(call.Operations[i])).Any())
            CheckEnoughMembers(primary, call);
    }

    /// <summary>
    /// A clear of a keyspace that does not exist succeeds without a mutation, so its retry can take effect while the first reply still waits.
    /// The client ignores that reply.
    /// </summary>
    private static bool IsClearedByLaterAttempt(Term term, ClientTry attempt, int i, SimResult result, Arrival? arrival) =>
        attempt.Call.Operations[i].Kind == OperationKind.Clear && result.Number == 0 && !attempt.IsCurrent
        && term.Model.Sessions.EffectOf(attempt.Call.Client.Id, attempt.Call.FirstOperation + i)?.At.Offset > arrival?.LogEnd;

    /// <summary>
    /// Returns the mutation of a successful write, which may stem from an earlier attempt. The reply must report exactly that mutation, and
    /// only after it is safe.
    /// </summary>
    private TrueMutation? EffectOf(Term term, ClientCall call, int i, SimResult result, long committed)
    {
        SimOperation operation = call.Operations[i];
        if (call.FirstOperation == 0 || result.Status != OperationStatus.Ok || !IsWrite(operation))
            return null;
        TrueMutation? effect = term.Model.Sessions.EffectOf(call.Client.Id, call.FirstOperation + i);
        Require(effect is not null || operation.Kind == OperationKind.Clear, $"10: result {i} of {call} is Ok, and it took no effect");
        Require(call.Durability == WriteDurability.Primary || effect is null || effect.At.Offset <= committed, $"9: result {i} of {call} tells of {effect?.At}, only {committed} is committed");
        Require(result.Version == 0 || result.Version == effect!.Version, $"10: result {i} of {call} shows version {result.Version:x}, its effect is {effect?.At}");
        Require(result.Number == effect?.Result || effect is null or { Reply: not "" }, $"10: result {i} of {call} is {result.Number}, it was {effect?.Result} at first");
        Require(effect is not { Reply: not "" } || result.Value == effect.Reply, $"19: result {i} of {call} is not the element that it popped");
        return effect;
    }

    /// <summary>Records a reply that a client accepted. An operation reported as having no effect must never take effect later.</summary>
    public void OnTold(ClientCall call, List<SimResult> results)
    {
        for (int i = 0; i < results.Count; i++)
        {
            if (HasHoles || call.FirstOperation == 0 || !IsWrite(call.Operations[i]) || results[i].Status is OperationStatus.Ok or OperationStatus.SessionExpired)
                continue;
            (ulong, long) operation = (call.Client.Id, call.FirstOperation + i);
            _toldNothing.Add(operation);
            Require(
                _committed.Epoch == 0 || _terms[_committed.Epoch].Model.Sessions.EffectOf(call.Client.Id, call.FirstOperation + i) is not { } effect || effect.At.Offset > _committed.Offset,
                $"10: operation {operation} was told {results[i].Status} and took effect");
        }
    }

    /// <summary>Records the operation that caused a mutation, because the session may be gone by the time the mutation commits.</summary>
    private void NoteOperation(Term term, TrueMutation mutation)
    {
        if (!mutation.Origin.IsNone)
            _operationAt[mutation.At] = (term.Model.Sessions.ClientOf(mutation.Origin.Session), mutation.Origin.Number);
    }

    /// <summary>
    /// Checks at commit that the operation was not reported as having no effect. Uncommitted appends by a deposed primary do not count.
    /// </summary>
    private void RequireUntold(LogPosition at) =>
        Require(!_operationAt.TryGetValue(at, out (ulong, long) operation) || !_toldNothing.Contains(operation), $"10: operation {operation} takes effect at {at}, its client was told that it had none");

    private void CheckResult(Term term, ClientCall call, SimOperation operation, SimResult result, long committed)
    {
        if (result.Version == 0)
            return;
        LogPosition at = new(EntryVersion.Epoch(result.Version), EntryVersion.Offset(result.Version));
        Require(term.Holds(at), $"9: the reply to {call} shows version {at}, which is no part of epoch {term.Epoch}");
        bool isWrite = operation.Kind is OperationKind.Set or OperationKind.Increment or OperationKind.Expire or OperationKind.WriteCommand
            && result.Status == OperationStatus.Ok;
        if (isWrite && call.Durability == WriteDurability.Primary)
            return;
        Require(at.Offset <= committed, $"9: the reply to {call} shows version {at}, only {committed} is committed");
        TrueMutation written = _truth[at];
        if (operation.Kind == OperationKind.Get)
        {
            Require(written.Key == operation.Key, $"9: the reply to {call} shows {at}, which wrote {written.Key}");
            Require(written.Kind != MutationKind.Set || written.Value == result.Value, $"9: the reply to {call} shows {at} with a value that was not written there");
        }

        if (operation.Kind == OperationKind.Increment && result.Status == OperationStatus.Ok)
            Require(written.Value == result.Number.ToString(), $"9: the reply to {call} counts {result.Number}, {at} wrote {written.Value}");
        if (isWrite && at.Offset > _acknowledged.Offset)
            NoteAcknowledged(at);
    }

    /// <summary>Checks linearizability within the term: the result must have been true at some time during the request.</summary>
    private void CheckSeen(Term term, ClientCall call, SimOperation operation, SimResult result, long from, long to)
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
            case (OperationKind.ReadCommand, _):
                Require(result.Value == ":0\r\n", $"18: the reply to {call} shows a total of {result.Value}");
                return;
            case (OperationKind.Clear or OperationKind.WriteCommand, _) or (OperationKind.Set or OperationKind.Increment or OperationKind.Expire, OperationStatus.Ok):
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

    private void CheckScan(Term term, ClientCall call, SimOperation operation, byte[] packed, long from, long to)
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
    private void CheckEnoughMembers(SimPrimary primary, ClientCall call)
    {
        foreach (ShardRecord record in world.Store.MayLand(shard).Append(world.Store.Current(shard)))
        {
            if (record.Epoch == primary.Core.Epoch)
                Require(record.Members.Count() >= primary.Options.MinInSync, $"in-sync: {call} succeeds while the record may hold {record}, with fewer than {primary.Options.MinInSync} members");
        }
    }

    public static bool IsWrite(SimOperation operation) =>
        operation.Kind is OperationKind.Set or OperationKind.Delete or OperationKind.Increment or OperationKind.Expire or OperationKind.Clear
            or OperationKind.WriteCommand;

    /// <summary>The state of the shard when a request arrived.</summary>
    private sealed record Arrival(long LogEnd, long[] DependsAtLeast, long Step);
}
