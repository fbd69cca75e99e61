namespace Grid.Server.Clusters;

/// <summary>Ends a command whose action is known to lose data or stop writes.</summary>
internal static class Refusal
{
    public const string ForceDescription = "Continue even if this is known to lose data or stop writes.";

    /// <summary>Throws unless the result of a check is null.</summary>
    /// <exception cref="CommandException">The check has found a harm.</exception>
    public static void ThrowIf(string? harm)
    {
        if (harm is not null)
            throw new CommandException(ExitCode.No, $"refused: {harm}. To continue anyway, add --force.");
    }
}
