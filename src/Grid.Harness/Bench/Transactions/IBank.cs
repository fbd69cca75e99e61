namespace Grid.Harness.Bench.Transactions;

/// <summary>A system that stores numbered accounts, whose balances start at 0.</summary>
internal interface IBank : IAsyncDisposable
{
    /// <summary>The name in the results.</summary>
    string Name { get; }

    /// <summary>The isolation and durability settings, for the results.</summary>
    string Settings { get; }

    /// <summary>The number of accounts, which is a multiple of <see cref="TransferWorkload.GroupSize"/>.</summary>
    int Accounts { get; }

    /// <summary>The highest number of calls in flight that is worth trying.</summary>
    int MaxOutstanding { get; }

    /// <summary>Creates the accounts.</summary>
    Task LoadAsync(CancellationToken cancellation);

    /// <summary>Moves 1 between two different accounts in one transaction and one round trip, and retries until it commits.</summary>
    ValueTask TransferAsync(int from, int to);

    /// <summary>Returns all balances, by account.</summary>
    Task<long[]> ReadBalancesAsync(CancellationToken cancellation);

    /// <summary>Returns the CPU time of all server processes, or null if it is not known.</summary>
    TimeSpan? ReadCpuTime();
}
