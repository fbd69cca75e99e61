namespace Grid.Following.Psync;

/// <summary>The source did something that only a full sync can reproduce.</summary>
internal sealed class ResyncException(string cause) : Exception($"{cause}, so a full sync is needed.");
