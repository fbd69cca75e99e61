namespace Grid.Client.Contracts;

/// <summary>Reports which silos have a procedure. The grain key is 0.</summary>
[Alias("Grid.IProcedureGrain")]
internal interface IProcedureGrain : IGrainWithIntegerKey
{
    /// <summary>Returns the endpoints of the live silos that did not confirm that they have a procedure.</summary>
    /// <param name="procedure">The name, including the version.</param>
    [Alias("FindSilosWithout")]
    Task<string[]> FindSilosWithoutAsync(string procedure);
}
