namespace Grid.Tests.Simulation;

/// <summary>Replaces the simulation's model of membership, heartbeats and placement with the product's control plane.</summary>
/// <remarks>The implementation is in another folder, because the mutation tests compile this one without the silo's services.</remarks>
internal interface IControlPlane
{
    /// <summary>Returns the address of a silo's incarnation.</summary>
    string NameOf(int index, int generation);

    /// <summary>Creates the services of a new silo.</summary>
    ISiloControl Create(SimSilo silo);

    /// <summary>Returns the running silo with an address, or null.</summary>
    SimSilo? Find(string name);

    /// <summary>Receives the real duration of a step, without the oracle's checks after it.</summary>
    void OnStep(string cause, TimeSpan duration);
}

/// <summary>One silo's part of the control plane, as its copies see it.</summary>
internal interface ISiloControl
{
    IReadOnlyCollection<string> Suspended { get; }

    /// <summary>A slot has another copy or primary.</summary>
    void OnSlotChanged(Slot slot);

    /// <summary>Starts a primary's term. Called on its turn.</summary>
    void Start(SimPrimary primary);

    /// <summary>Delivers the cluster's changes and a tick to a primary. Called on its turn.</summary>
    void Tick(SimPrimary primary);
}
