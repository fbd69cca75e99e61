using Orleans.Serialization.Invocation;

namespace Grid.Security;

/// <summary>A call to a method of a client-facing grain interface, whether a grain call or a control frame has carried it.</summary>
internal readonly struct ClientCall
{
    private readonly IInvokable? _request;
    private readonly object?[]? _arguments;

    /// <summary>Describes a grain call.</summary>
    public ClientCall(IIncomingGrainCallContext call)
    {
        _request = call.Request;
        Contract = call.Request.GetInterfaceType();
        MethodName = call.MethodName;
        TargetId = call.TargetId;
    }

    /// <summary>Describes the grain call that a control frame stands for.</summary>
    public ClientCall(Type contract, string grainType, string method, object?[] arguments)
    {
        _arguments = arguments;
        Contract = contract;
        MethodName = method;
        TargetId = GrainId.Create(grainType, "0");
    }

    public Type Contract { get; }

    public string MethodName { get; }

    public GrainId TargetId { get; }

    public int ArgumentCount => _arguments?.Length ?? _request!.GetArgumentCount();

    public object? GetArgument(int index) => _arguments is null ? _request!.GetArgument(index) : _arguments[index];
}
