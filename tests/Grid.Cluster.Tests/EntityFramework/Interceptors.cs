using System.Data.Common;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Grid.Cluster.Tests.EntityFramework;

/// <summary>Counts the calls of <c>SaveChanges</c> that save products, as an application's audit would.</summary>
internal sealed class Audit : SaveChangesInterceptor
{
    public int Saves { get; private set; }

    public override ValueTask<InterceptionResult<int>> SavingChangesAsync(
        DbContextEventData eventData, InterceptionResult<int> result, CancellationToken cancellationToken = default)
    {
        if (eventData.Context!.ChangeTracker.Entries<Product>().Any())
            Saves++;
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
