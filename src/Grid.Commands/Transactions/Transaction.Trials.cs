namespace Grid.Commands.Transactions;

internal sealed partial class Transaction
{
    /// <summary>Lets a read-only call write until <see cref="EndTrial"/>.</summary>
    /// <exception cref="CommandException">The call is not read-only, so the trial would drop its other writes.</exception>
    public void BeginTrial() => IsReadOnly = IsReadOnly ? false : throw new CommandException("ERR a trial must be a read-only call of its own");

    /// <summary>Drops the writes of a trial.</summary>
    public void EndTrial()
    {
        Rollback();
        IsReadOnly = true;
    }
}
