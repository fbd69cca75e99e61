using Orleans.Concurrency;
using Orleans.Transactions.Abstractions;

namespace Grid.Harness.Bench.Transactions;

internal interface IAccountGrain : IGrainWithIntegerKey
{
    /// <summary>Adds an amount to this account and subtracts it from another one.</summary>
    [Transaction(TransactionOption.Create)]
    Task TransferAsync(int other, long amount);

    [Transaction(TransactionOption.Join)]
    Task AddAsync(long amount);

    [Transaction(TransactionOption.Create), ReadOnly]
    Task<long> GetBalanceAsync();
}

[GenerateSerializer]
internal sealed class AccountState
{
    [Id(0)] public long Balance { get; set; }
}

/// <summary>An account of <see cref="OrleansBank"/>. It can be activated only in the silos of that benchmark.</summary>
[Reentrant]
[GrainType("grid-bench-account")]
internal sealed class AccountGrain([TransactionalState("account")] ITransactionalState<AccountState> state) : Grain, IAccountGrain
{
    public async Task TransferAsync(int other, long amount)
    {
        await AddAsync(amount);
        await GrainFactory.GetGrain<IAccountGrain>(other).AddAsync(-amount);
    }

    public Task AddAsync(long amount) => state.PerformUpdate(account => account.Balance += amount);

    public Task<long> GetBalanceAsync() => state.PerformRead(static account => account.Balance);
}
