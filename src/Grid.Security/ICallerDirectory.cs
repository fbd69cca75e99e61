namespace Grid.Security;

/// <summary>Finds the users of clients that are connected to other silos.</summary>
internal interface ICallerDirectory
{
    /// <summary>How long a silo may take to respond.</summary>
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    /// <summary>Asks all other silos which user a client ID, a <see cref="Caller.Sender"/> or a client number belongs to.</summary>
    /// <returns>The distinct users, and whether every silo responded.</returns>
    Task<(string[] Users, bool IsComplete)> AskOtherSilosAsync(string key);
}
