using Grid.Client;
using Grid.Silo;
using Xunit;

namespace Grid.Examples;

/// <summary>The examples of the page on transactions.</summary>
public sealed class Transactions(RunningGrid running)
{
    internal static void Register(Microsoft.Extensions.Hosting.IHostApplicationBuilder builder)
    {
        #region register-procedure
        builder.AddGrid();
        builder.Services.AddGridProcedure<Transfer>();
        #endregion
    }

    [Fact]
    public async Task A_transaction_never_overdraws_an_account()
    {
        IGrid grid = running.Grid;
        IKeyspace<string, long> accounts = grid.GetKeyspace<string, long>("accounts");
        await accounts.SetAsync("ada", 25);
        Assert.Equal(2, (await Task.WhenAll(PayAsync(), PayAsync(), PayAsync(), PayAsync())).Count(static paid => paid));
        Assert.Equal(2, await grid.GetKeyspace("statements").GetList<string>("ada").CountAsync());

        #region atomic-read
        GridValue<long>[] both = await accounts.GetManyAtomicAsync(["ada", "bob"]);
        long total = both[0].OrElse(0) + both[1].OrElse(0);                 // Never includes half of a transfer.
        #endregion

        Assert.Equal((25, 20), (total, both[1].Value));

        async Task<bool> PayAsync()
        {
            #region transaction
            IKeyspace<string, long> accounts = grid.GetKeyspace<string, long>("accounts");
            GridList<string> statement = grid.GetKeyspace("statements").GetList<string>("ada");

            bool paid = await grid.RunTransactionAsync(async tx =>
            {
                long balance = (await tx.GetAsync(accounts, "ada")).OrElse(0);
                if (balance < 10)
                    return false;

                tx.Set(accounts, "ada", balance - 10);
                tx.Increment(accounts, "bob", 10);
                tx.Add(statement, list => list.PushAsync("10 to Bob"));
                return true;
            });
            #endregion
            return paid;
        }
    }

    [Fact]
    public async Task A_transaction_takes_a_deposit_from_a_queue_and_books_it()
    {
        IGrid grid = running.Grid;
        IKeyspace<string, long> accounts = grid.GetKeyspace<string, long>("savings");
        GridList<Deposit> pending = grid.GetKeyspace("deposits").GetList<Deposit>("pending");
        await pending.PushAsync(new Deposit("ada", 7));

        #region enlist
        await grid.RunTransactionAsync(async tx =>
        {
            GridValue<Deposit> next = await tx.Enlist(pending).PopAsync();  // Removed only if the transaction commits.
            if (next.Value is { } deposit)
                tx.Increment(accounts, deposit.Account, deposit.Amount);
        });
        #endregion

        Assert.Equal((7, 0), ((await accounts.GetAsync("ada")).Value, await pending.CountAsync()));
    }

    [Fact]
    public async Task A_batch_moves_money_and_records_it()
    {
        IKeyspace<string, long> accounts = running.Grid.GetKeyspace<string, long>("balances");
        GridList<string> statement = running.Grid.GetKeyspace("history").GetList<string>("ada");
        await accounts.SetAsync("ada", 25);
        GridEntry<long> ada = await accounts.GetEntryAsync("ada");

        #region batch
        GridBatch batch = new();
        batch.RequireVersion(accounts, "ada", ada.Version);
        batch.Increment(accounts, "ada", -10);
        GridBatchValue<long> bob = batch.Increment(accounts, "bob", 10);
        batch.Add(statement, list => list.PushAsync("10 to Bob"));
        GridBatchResult result = await batch.ExecuteAsync();                // Not applied if Ada's balance has changed.
        #endregion

        Assert.Equal((true, 10, 15, 1), (result.Applied, bob.Value, (await accounts.GetAsync("ada")).Value, await statement.CountAsync()));
    }

    [Fact]
    public async Task A_procedure_never_overdraws_an_account()
    {
        IGrid grid = running.Grid;
        await grid.GetKeyspace<string, long>("accounts").SetAsync("carol", 25);
        Assert.Equal(2, (await Task.WhenAll(PayAsync(), PayAsync(), PayAsync(), PayAsync())).Count(static paid => paid));
        Assert.Equal(20, (await grid.GetKeyspace<string, long>("accounts").GetAsync("dave")).Value);

        async Task<bool> PayAsync()
        {
            #region call-procedure
            bool paid = await grid.GetKeyspace("accounts").CallAsync(Bank.Transfer, new Payment("carol", "dave", 10));
            #endregion
            return paid;
        }
    }

    public record Deposit(string Account, long Amount);
}

#region procedure
public record Payment(string From, string To, long Amount);

public static class Bank
{
    public static readonly GridProcedureReference<Payment, bool> Transfer = new("transfer", payment => [payment.From, payment.To]);
}

public class Transfer() : GridProcedure<Payment, bool>(Bank.Transfer)
{
    protected override async ValueTask<bool> RunAsync(ProcedureContext context, Payment argument)
    {
        GridValue<long> balance = await context.GetAsync<long>(argument.From);
        if (argument.Amount <= 0 || balance.OrElse(0) < argument.Amount)
            return false;
        await context.IncrementAsync(argument.From, -argument.Amount);
        await context.IncrementAsync(argument.To, argument.Amount);
        return true;
    }
}
#endregion
