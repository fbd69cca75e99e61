using Grid.Commands.Transactions;

namespace Grid.Commands;

/// <content>The format levels that commands need.</content>
internal sealed partial class CommandContext
{
    /// <summary>The format level for whose raise the last call failed, so that running it again later can succeed; otherwise 0.</summary>
    public int AwaitedFormatLevel { get; private set; }

    /// <summary>Returns whether the cluster has a format level, without raising it.</summary>
    public bool HasFormatLevel(int level) => _call.Host.FormatLevel() >= level;

    /// <summary>Returns whether the cluster has a format level, and otherwise starts raising it for later calls.</summary>
    public bool TryUseFormatLevel(int level)
    {
        if (HasFormatLevel(level))
            return true;
        _ = _call.Host.RequestFormatLevel(level);
        return false;
    }

    /// <summary>Ends the call unless the cluster has a format level. The primary runs the call again when the level has risen.</summary>
    /// <param name="level">The level.</param>
    /// <param name="feature">The subject of the error message.</param>
    /// <exception cref="CommandException">The level is being raised, or older silos prevent that.</exception>
    public void DemandFormatLevel(int level, string feature)
    {
        if (AwaitFormatLevel(level, feature) is { } problem)
            throw CommandException.FormatLevel(level, feature, problem);
    }

    /// <summary>Like <see cref="DemandFormatLevel"/>, but returns false if older silos prevent the level.</summary>
    public bool DemandFormatLevelIfPossible(int level, string feature) => AwaitFormatLevel(level, feature) is null;

    /// <returns>Null if the cluster has the level, and otherwise the reason why it cannot be raised.</returns>
    private string? AwaitFormatLevel(int level, string feature)
    {
        if (HasFormatLevel(level))
            return null;
        if (_call.Host.RequestFormatLevel(level) is { } problem)
            return problem;
        AwaitedFormatLevel = level;
        throw CommandException.FormatLevel(level, feature, problem: null);
    }
}
