using System.Data.Common;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Grid.Cluster.Tests.EntityFramework;

/// <summary>Validates entities as an application would, which expects only its own.</summary>
internal sealed class Audit : SaveChangesInterceptor
{
    public const int Forbidden = 999;

    public override ValueTask<InterceptionResult<int>> SavingChangesAsync(
        DbContextEventData eventData, InterceptionResult<int> result, CancellationToken cancellationToken = default)
    {
        if (eventData.Context!.ChangeTracker.Entries().Any(static entry => ((Product)entry.Entity).Stock == Forbidden))
            throw new NotSupportedException("The stock is forbidden.");
        return new(result);
    }
}

/// <summary>Runs an action at the first commit, before it is sent or after it has succeeded.</summary>
internal sealed class FirstCommit(bool isAfter, Func<Task> action) : DbTransactionInterceptor
{
    public int Commits { get; private set; }

    public override async ValueTask<InterceptionResult> TransactionCommittingAsync(
        DbTransaction transaction, TransactionEventData eventData, InterceptionResult result, CancellationToken cancellationToken = default)
    {
        if (++Commits == 1 && !isAfter)
            await action();
        return result;
    }

    public override Task TransactionCommittedAsync(
        DbTransaction transaction, TransactionEndEventData eventData, CancellationToken cancellationToken = default) =>
        Commits == 1 && isAfter ? action() : Task.CompletedTask;
}
