using System.Globalization;
using System.Text.RegularExpressions;
using Grid.Formats.Mutations;
using Grid.Formats.Transactions;

namespace Grid.Tests.Simulation;

/// <content>
/// Checks transactions across shards: a message promises only what no failure can undo, and in the end the logs agree on every outcome.
/// </content>
internal sealed partial class Oracle
{
    /// <summary>A shard that has sent a message more recently is not silent. The limit exceeds the duration of a failover.</summary>
    private const int MinSilenceMs = 5000;

    /// <summary>The state of the newest term that has committed. Once the shard has settled, all of it is committed.</summary>
    public PathModel CommittedModel => _committed.Epoch == 0 ? new PathModel() : _terms[_committed.Epoch].Model;

    /// <summary>Checks a message as it is sent.</summary>
    public void OnMessage(SimPrimary primary, int receiver, in TransactionMessage message)
    {
        CheckPrimary(primary);
        Term term = _terms[primary.Core.Epoch];
        TransactionModel log = term.Model.Transactions;
        (TransactionMessageKind kind, TransactionId id, ulong version) = (message.Kind, message.Id, message.Argument);
        if (kind == TransactionMessageKind.Validate && message.Flags.HasFlag(TransactionFlags.Exclusive))
            world.Oracles[receiver]._validating.TryAdd(id, world.Oracles[receiver]._committed);
        switch (kind)
        {
            case TransactionMessageKind.Vote:
                ModelPrepare? prepare = log.Prepares.GetValueOrDefault(version);
                Require(prepare?.Id == id, $"T1: it votes for {id} without a prepare record");
                RequireDurable(prepare!.At.Offset, prepare.IsPersisted, needsDisk: !message.Flags.HasFlag(TransactionFlags.Degraded));
                break;
            case TransactionMessageKind.Commit:
                Require(log.Decisions.TryGetValue(id, out (LogPosition At, DecisionRecord Record) decision), $"T4: it commits {id} without a decision");
                Require(decision.Record.Parts.Contains(new PreparedPart(receiver, version)), $"T5: it commits a part that the decision of {id} does not name");
                RequireDurable(decision.At.Offset, decision.Record.IsPersisted);
                break;
            case TransactionMessageKind.Resolved:
                foreach (ModelPrepare resolved in log.Prepares.Values.Where(one => one.Id == id && one.IsApplied))
                    RequireDurable(resolved.ResolvedAt!.Value, resolved.IsPersisted);
                break;
            case TransactionMessageKind.Validate when world.Plan.Replica.ReadLeases || world.Plan.Primary.LeasedCaches is not null:
                OnValidate(primary, term, receiver, message);
                break;
            case TransactionMessageKind.Validated:
                Require(primary.Core.HoldsLease(primary.Now), $"T3: it validates {id} without a lease");
                if (_validating.Remove(id, out LogPosition read) && read.Offset > 0 && term.Holds(read))
                    NoteFlushed(term, read, $"{kind} of {id}");
                break;
        }

        void RequireDurable(long offset, bool isPersisted, bool needsDisk = true)
        {
            Require(offset <= term.Committed, $"T3: {kind} of {id} depends on {offset}, only {term.Committed} is committed");
            if (!needsDisk)
                return;
            LogPosition at = new(term.EpochAt(offset), offset);
            NoteFlushed(term, at, $"{kind} of {id}");
            if (isPersisted && world.Plan.DiskBreaks == 0 && world.Store.Current(shard) is var record && record.Epoch == term.Epoch)
                Require(record.OnDisk.All(copy => IsOnDisk(copy, at)), $"T3: {kind} of {id} depends on {at}, which is not on every disk of {record}");
        }
    }

    /// <summary>Checks that this shard has applied exactly the parts that their homes have committed. All shards must have settled.</summary>
    public void CheckOutcomes()
    {
        TransactionModel log = CommittedModel.Transactions;
        foreach ((ulong version, ModelPrepare prepare) in log.Prepares)
        {
            Oracle home = world.Oracles[prepare.Id.Home];
            bool isCommitted = home.CommittedModel.Transactions.Decisions.GetValueOrDefault(prepare.Id).Record.Parts?.Contains(new PreparedPart(shard, version)) == true;
            world.Count(prepare.IsApplied ? "PartApplied" : "PartAborted");
            Require(
                prepare.IsApplied == isCommitted || MayHaveTorn(prepare.IsPersisted) || home.MayHaveTorn(prepare.IsPersisted),
                $"T4: its part of {prepare.Id} at {prepare.At} is {(prepare.IsApplied ? "applied without a decision" : "aborted despite the decision")}");
        }

        foreach ((TransactionId id, (_, DecisionRecord decision)) in log.Decisions)
        {
            foreach (PreparedPart part in decision.Parts.Where(part => !world.Oracles[part.Shard].MayHaveTorn(decision.IsPersisted)))
                Require(world.Oracles[part.Shard].CommittedModel.Transactions.Prepares.ContainsKey(part.Version), $"T4: shard {part.Shard} has lost its part of {id}");
        }
    }

    /// <summary>Only an accepted loss can tear a transaction, or the corruption of the one disk that had a part of it.</summary>
    private bool MayHaveTorn(bool isPersisted) => Losses > 0 || (!isPersisted && Rollbacks > 0 && world.Plan.DiskCorruption > 0);

    /// <summary>Returns whether a refusal names an unavailable shard from which the primary has really heard nothing.</summary>
    private static bool BlamesSilentShard(SimPrimary primary, string reason) =>
        UnavailableShard().Match(reason) is { Success: true } match
        && primary.SilenceMsOf(int.Parse(match.Groups[1].ValueSpan, CultureInfo.InvariantCulture)) is null or >= MinSilenceMs;

    [GeneratedRegex(@"shard (\d+) is unavailable, or its keys")]
    private static partial Regex UnavailableShard();
}
