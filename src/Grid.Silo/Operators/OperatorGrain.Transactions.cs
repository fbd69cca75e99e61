using System.Text;
using Grid.Client.Contracts.Operator;
using Grid.Security.Users;
using Grid.Silo.Contracts;
using Grid.Silo.Operators;

namespace Grid.Silo.Grains;

/// <content>Reports on transactions across shards, and pauses them for a consistent cut.</content>
internal sealed partial class OperatorGrain
{
    /// <inheritdoc/>
    public Task<TransactionReport> GetTransactionsAsync(int minAgeMs) => FindTransactionsAsync(new TransactionQuery(minAgeMs));

    /// <inheritdoc/>
    public async Task<IReadOnlyList<ShardMark>> GetMarksAsync() =>
    [
        .. (await Task.WhenAll(membership.Current.Reachable.Select(silo => AskOneAsync(silo, static there => there.GetMarksAsync()))))
            .SelectMany(static silo => silo.Answer ?? [])
            .GroupBy(static mark => mark.Shard, static (_, marks) => marks.MaxBy(static mark => mark.Epoch)!)
            .OrderBy(static mark => mark.Shard),
    ];

    /// <inheritdoc/>
    public Task PauseTransactionsAsync(bool isPaused) => Task.WhenAll(membership.Current.Reachable.Select(
        silo => silos.AnnounceAsync(silo, there => there.PauseTransactionsAsync(isPaused), AnswerTime, LogNoAnswer)));

    /// <summary>Authorizes a call, and removes the keys that the caller may not see from its result.</summary>
    private async Task InvokeHidingKeysAsync(IIncomingGrainCallContext call)
    {
        await gate.CheckAsync(call, typeof(IGridOperatorGrain));
        bool hasKeys = call.Result is TransactionReport or IReadOnlyList<SiloSamples>;
        if (!hasKeys || await gate.IdentifyAsync(call, typeof(IGridOperatorGrain)) is not { } user)
            return;
        if (call.Result is TransactionReport report)
            call.Result = report.ShowingKeysOf(Permits(GridPermissions.Read));
        else if (call.Result is IReadOnlyList<SiloSamples> samples)
            call.Result = samples.Select(silo => silo with { Activity = silo.Activity?.ShowingKeysOf(Permits(GridPermissions.Scan)) }).ToArray();

        Func<string, bool> Permits(GridPermissions needed) => keyspace => user.On(Encoding.UTF8.GetBytes(keyspace)).HasFlag(needed);
    }

    private async Task<LossReport> WithTransactionsAsync(LossReport loss)
    {
        TransactionReport? found = loss.Obstacle is null ? await FindTransactionsAsync(new TransactionQuery(0, loss.Shard, loss.Silo)) : null;
        return found is null ? loss : loss with { Transactions = found.ShowingKeysOf(static _ => false) with { Conflicts = [] } };
    }

    private async Task<TransactionReport> FindTransactionsAsync(TransactionQuery query)
    {
        (string Silo, TransactionReport? Answer)[] answers = await AskEachAsync(silo => silo.GetTransactionsAsync(query));
        return TransactionCensus.Merge(answers.Select(static silo => silo.Answer).OfType<TransactionReport>()) with { Silent = Silent(answers) };
    }
}
