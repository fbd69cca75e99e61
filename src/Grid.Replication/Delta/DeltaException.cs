namespace Grid.Replication.Delta;

/// <summary>Ends a comparison that must be replaced by a full sync.</summary>
/// <param name="message">The reason.</param>
/// <param name="isMismatch">True if a digest does not match, and false if a full sync is merely cheaper.</param>
internal sealed class DeltaException(string message, bool isMismatch) : Exception(message)
{
    public bool IsMismatch => isMismatch;
}
