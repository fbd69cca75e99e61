namespace Grid.Commands.Transactions;

/// <summary>Stops a call in a group before it gets another result or a much higher cost than on its own shard.</summary>
/// <remarks>One instance serves one evaluation. See src/docs/internals/commands.md#groups.</remarks>
internal sealed class GroupGuard
{
    /// <summary>The most that a call may fetch of one key, write beyond its request, or reply.</summary>
    public const int MaxBytes = 32 << 10;

    /// <summary>Whether the current call must run alone.</summary>
    public bool HasRefused { get; set; }

    /// <summary>Returns the error that ends the current call. A script can't catch it, and it never reaches a client.</summary>
    public CommandException Refuse()
    {
        HasRefused = true;
        return new CommandException("TRYAGAIN The call must run alone") { IsFatal = true };
    }
}
