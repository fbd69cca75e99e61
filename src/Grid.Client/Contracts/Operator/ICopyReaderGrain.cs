namespace Grid.Client.Contracts.Operator;

/// <summary>Controls the lifetime of a backup or an export of one copy.</summary>
[Alias("Grid.ICopyReaderGrain")]
internal interface ICopyReaderGrain : IGrainWithStringKey
{
    /// <summary>Activates the reader, so that it starts quickly, and resets its idle timeout.</summary>
    /// <exception cref="InvalidOperationException">The read has started, and can no longer be completed. It has ended.</exception>
    [Alias("KeepAlive")]
    Task KeepAliveAsync();

    /// <summary>Ends the read and frees its memory.</summary>
    [Alias("Abandon")]
    Task AbandonAsync();
}
