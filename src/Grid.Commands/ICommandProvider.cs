namespace Grid.Commands;

/// <summary>Adds commands to the silo's standard ones. Register an implementation as a singleton service.</summary>
internal interface ICommandProvider
{
    /// <summary>The commands. The silo reads this once, before it runs its first command. Names must be unique across providers.</summary>
    IEnumerable<CommandSpec> Commands { get; }
}
