import { Component, type ComponentClass, type FunctionComponent, h } from "preact";

/** Wraps a component so that its parent renders it again only with changed properties. Its signals still apply. */
export function memo<Props extends object>(inner: FunctionComponent<Props>): ComponentClass<Props> {
  return class extends Component<Props> {
    shouldComponentUpdate(next: Props) {
      return Object.entries(next).some(([name, value]) => this.props[name as keyof Props] !== value);
    }
    render() {
      return h(inner, this.props as Props);
    }
  };
}
