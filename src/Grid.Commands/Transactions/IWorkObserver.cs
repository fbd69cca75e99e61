namespace Grid.Commands.Transactions;

/// <summary>Is notified while a transaction's commands work.</summary>
internal interface IWorkObserver
{
    /// <summary>Called every few thousand steps. The store is unchanged when it returns.</summary>
    /// <param name="nextSteps">The work that the command is about to do.</param>
    /// <exception cref="CommandException">The call must end.</exception>
    void OnProgress(long nextSteps);

    /// <summary>Called when the call first uses a key of another shard.</summary>
    /// <exception cref="CommandException">The cluster does not support that.</exception>
    RemoteView CreateRemoteView();
}
