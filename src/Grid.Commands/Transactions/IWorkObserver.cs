namespace Grid.Commands.Transactions;

/// <summary>Is notified regularly while a transaction's commands work.</summary>
internal interface IWorkObserver
{
    /// <summary>Called every few thousand steps. The store is unchanged when it returns.</summary>
    /// <param name="nextSteps">The work that the command is about to do.</param>
    /// <exception cref="CommandException">The call must end.</exception>
    void OnProgress(long nextSteps);
}
