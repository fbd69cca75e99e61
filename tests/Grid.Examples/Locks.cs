using Grid.Client;
using Xunit;

namespace Grid.Examples;

/// <summary>Distributed locks and fencing tokens.</summary>
public sealed class Locks(RunningGrid running)
{
    [Fact]
    public async Task The_previous_lock_holder_can_no_longer_write()
    {
        IGrid grid = running.Grid;
        Ledger ledger = new();
        await CloseDayAsync(grid, ledger);
        await CloseDayAsync(grid, ledger);
        Assert.Equal(2, ledger.Lines.Count);
        Assert.Throws<InvalidOperationException>(() => ledger.Write("late", token: 1));
    }

    private static async Task CloseDayAsync(IGrid grid, Ledger ledger)
    {
        #region locks
        GridLock closing = grid.GetLock("closing-of-the-day");
        await using HeldLock held = await closing.AcquireAsync();           // TryAcquireAsync(timeout) returns null on timeout.

        string line = await SumUpAsync(held.Lost);                          // Lost is canceled if the lock is lost.
        ledger.Write(line, held.Token);                                     // Rejected if a later holder has written.
        #endregion
    }

    private static Task<string> SumUpAsync(CancellationToken cancellationToken) => Task.FromResult("sum").WaitAsync(cancellationToken);
}

#region fencing
public class Ledger
{
    private ulong _newest;

    public List<string> Lines { get; } = [];

    public void Write(string line, ulong token)
    {
        lock (Lines)
        {
            if (token < _newest)
                throw new InvalidOperationException("Another process has acquired the lock.");
            _newest = token;
            Lines.Add(line);
        }
    }
}
#endregion
